import Chunker
import DatasetEditing
import EditService
import ImportPipeline
import Importer
import Multiformats
import PosixIO
import S3Protocol
import Synchronization

import protocol ImportPipeline.BlockSink

/// Streams the concurrent parts of a multipart upload into one shard (RFC 0031).
///
/// A part fails alone until its body is verified. It retains its blocks, and stores them in a shard
/// of its own if the others cannot wait for it.
final class PartWriter: Sendable {
    typealias Change = @Sendable (TreeEntry, BodySummary) throws -> PathChange

    /// Passes the blocks of one part to its batch, and retains them.
    private final class Sink: BlockSink {
        private let batch: PartBatch
        private let memory: PartMemory
        private(set) var blocks: [RetainedBlock] = []

        init(_ batch: PartBatch, memory: PartMemory) {
            self.batch = batch
            self.memory = memory
        }

        func put(_ cid: CID, _ block: BlockBytes) {
            let retained = RetainedBlock(cid, block)
            blocks.append(retained)
            batch.add(retained, in: memory)
        }

        func entryDone(_ entry: ImportedEntry) {}
    }

    /// A larger part hardly notices the cost of its own upload.
    private static let partByteLimit = 16 << 20
    /// Smaller blocks would take much more memory than their content.
    private static let smallestChunkByteCount = 4096

    private let waitLimit: ClosedRange<Duration>
    private let concurrent = Mutex(ConcurrentParts())
    private let budget = Quota(MemoryBudget.current.scaled(80 << 20))

    /// - Parameter waitLimit: See `PartBatch.complete`.
    init(waitLimit: ClosedRange<Duration> = .seconds(2) ... .seconds(15)) {
        self.waitLimit = waitLimit
    }

    func write(
        _ number: Int, of upload: MultipartUpload, byteCount: Int?, with importer: FileImporter,
        content: (FileImporter.Sink) async throws -> BodySummary, change: @escaping Change
    ) async throws -> BodySummary {
        guard let byteCount, try Self.fitsBatch(byteCount, of: importer) else {
            return try await importer.importFile(byteCount: byteCount, content: content) {
                upload.changes(adding: [try change($0, $1)])
            }.summary
        }
        let slot = try await importer.takeSlot()
        defer { withExtendedLifetime(slot) {} }
        let mayShare = concurrent.withLock { $0.begin(number, in: upload.draft, at: .now) }
        defer { concurrent.withLock { $0.end(number, in: upload.draft, at: .now) } }
        guard mayShare, let memory = PartMemory(byteCount: byteCount, of: budget) else {
            return try await importer.writeParts(expecting: byteCount) { layer in
                let (file, summary) = try await importer.runPipeline(into: layer, content)
                return (upload.changes(adding: [try change(file, summary)]), summary)
            }
        }

        let batch = concurrent.withLock { $0.join(upload, byteCount: byteCount, with: importer) }
        let sink = Sink(batch, memory: memory)
        let part: (change: PathChange, summary: BodySummary)
        var hasBodyEnded = false
        do {
            let (file, summary) = try await importer.runPipeline(into: sink, content) {
                hasBodyEnded = true
                batch.endBody()
            }
            part = (try change(file, summary), summary)
        } catch {
            await batch.fail(hasBodyEnded: hasBodyEnded)
            throw error
        }
        if try await batch.complete(part.change, waitLimit: waitLimit) { return part.summary }
        return try await importer.writeParts(expecting: byteCount) { layer in
            for block in sink.blocks { try await block.put(into: layer) }
            return (upload.changes(adding: [part.change]), part.summary)
        }
    }

    private static func fitsBatch(_ byteCount: Int, of importer: FileImporter) throws -> Bool {
        let chunker = try importer.destination.importOptions().chunker
        return try !importer.isSmall(byteCount)
            && byteCount <= min(partByteLimit, PartBatch.room(in: importer.destination) / 2)
            && chunker.minimumChunkByteCount >= smallestChunkByteCount
    }
}
