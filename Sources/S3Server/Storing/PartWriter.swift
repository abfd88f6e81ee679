import AsyncSupport
import DatasetEditing
import EditService
import NIOCore
import PosixIO
import S3Protocol
import ShardPlanner
import Synchronization

/// Stores the concurrent parts of a multipart upload in one shard, with one write (RFC 0031).
///
/// Only complete bodies join a batch, so a part fails alone until then. A shard of several parts is
/// usually too large to be joined.
final class PartWriter: Sendable {
    typealias Change = @Sendable (TreeEntry, BodySummary) throws -> PathChange

    /// A larger part hardly notices the cost of its own upload.
    private static let partByteLimit = 16 << 20
    private static let batchByteLimit = 128 << 20
    /// A batch waits for the next body for a quarter of the time that its first one took.
    private static let waitRange = Duration.milliseconds(500)...Duration.seconds(2)

    /// Requests and the leaders of batches share it. The lock is never held across a suspension.
    private let queue = Mutex(PartQueue(memoryByteCount: MemoryBudget.current.scaled(80 << 20)))

    func write(
        _ number: Int, of upload: MultipartUpload, byteCount: Int?, with importer: FileImporter,
        content: (FileImporter.Sink) async throws -> BodySummary, change: @escaping Change
    ) async throws -> BodySummary {
        guard let byteCount, try !importer.isSmall(byteCount),
            byteCount <= min(Self.partByteLimit, Self.room(in: importer) / 2)
        else {
            return try await importer.importFile(byteCount: byteCount, content: content) {
                upload.changes(adding: [try change($0, $1)])
            }.summary
        }
        let draft = upload.draft
        let slot = try await importer.takeSlot()
        defer { withExtendedLifetime(slot) {} }
        let isBuffered = queue.withLock {
            $0.begin(number, byteCount: byteCount, to: importer.destination, in: draft, at: .now)
        }
        defer { queue.withLock { $0.end(number, in: draft, at: .now) } }
        guard isBuffered else {
            return try await importer.writeParts(expecting: byteCount) { layer in
                let (file, summary) = try await importer.runPipeline(into: layer, content)
                return (upload.changes(adding: [try change(file, summary)]), summary)
            }
        }
        let start = ContinuousClock.now
        let (part, summary) = try await receive(byteCount, in: draft, content, change)
        let wait = min(
            max((.now - start) / 4, Self.waitRange.lowerBound), Self.waitRange.upperBound)
        if try await part.turn.value() == .lead {
            try await lead(from: part, of: upload, with: importer, waiting: wait)
        }
        return summary
    }

    private static func room(in importer: FileImporter) -> Int {
        let limit = importer.destination.options.shardLimitByteCount
        let byteCount = min(limit ?? ShardPacker.defaultLimitByteCount, batchByteLimit)
        // The nodes and the run share the shard.
        return byteCount - byteCount / 64
    }

    private func receive(
        _ byteCount: Int, in draft: String,
        _ content: (FileImporter.Sink) async throws -> BodySummary, _ change: @escaping Change
    ) async throws -> (PartQueue.Part, BodySummary) {
        var part: PartQueue.Part?
        defer { queue.withLock { [part] in $0.arrive(part, byteCount: byteCount, in: draft) } }
        var body = PartBody()
        let summary = try await content { body.append($0) }
        let complete = PartQueue.Part(body.finish()) { try change($0, summary) }
        part = complete
        return (complete, summary)
    }

    private func lead(
        from first: PartQueue.Part, of upload: MultipartUpload, with importer: FileImporter,
        waiting wait: Duration
    ) async throws {
        let (draft, limit) = (upload.draft, Self.room(in: importer))
        var (batch, importedCount, isOpen) = ([first], 0, true)
        func close() {
            if exchange(&isOpen, with: false) { queue.withLock { $0.close(draft) } }
        }
        let expected = first.byteCount + queue.withLock { $0.expectedByteCount(in: draft) }
        do {
            try await importer.writeParts(expecting: min(expected, limit)) { layer in
                var (changes, room) = ([PathChange](), limit)
                while let part = batch.dropFirst(importedCount).first {
                    let file = try await importer.runPipeline(into: layer) {
                        while let piece = part.takePiece() { try await $0(piece) }
                    }.file
                    queue.withLock { $0.release(part.byteCount) }
                    importedCount += 1
                    room -= part.byteCount
                    changes.append(try part.change(file))
                    if let next = try await nextPart(in: draft, room: room, waiting: wait) {
                        batch.append(next)
                    }
                }
                close()
                return (upload.changes(adding: changes), ())
            }
            for part in batch { part.turn.resolve(.success(.stored)) }
        } catch {
            let unreleased = batch.dropFirst(importedCount).reduce(0) { $0 + $1.byteCount }
            queue.withLock { $0.release(unreleased) }
            close()
            for part in batch { part.turn.resolve(.failure(error)) }
            throw error
        }
    }

    private func nextPart(in draft: String, room: Int, waiting wait: Duration) async throws
        -> PartQueue.Part?
    {
        while true {
            switch queue.withLock({ $0.step(in: draft, room: room) }) {
            case .store(let part): return part
            case .close: return nil
            case .wait(let arrival):
                let arrived: Void? = try await withTimeout(wait) {
                    try await arrival.value(ifCancelled: CancellationError())
                }
                if arrived == nil { return nil }
            }
        }
    }
}
