import AsyncSupport
import DatasetEditing
import EditService
import ImportPipeline
import ShardPlanner
import Synchronization

/// One open shard, into which concurrent parts stream their blocks. One write then adds them all.
///
/// A member calls `add` for each block, then `endBody` and `complete`. It may call `fail` instead.
final class PartBatch: Sendable {
    private enum Item: Sendable {
        case joined(byteCount: Int)
        case block(RetainedBlock, PartMemory)
        case change(PathChange)
    }

    private struct Members {
        var byteCount: Int
        /// The parts whose bodies have not ended.
        var arrivingCount = 1
        /// Those that hash their last blocks. A busy processor must not make them store twice.
        var hashingCount = 0
        /// The complete parts whose requests are not cancelled.
        var waitingCount = 0
        var firstCompletion: ContinuousClock.Instant?
        /// The parts that are still arriving are no longer awaited.
        var isOverdue = false
        var isClosed = false
    }

    /// How long after its first complete part a batch takes further ones.
    private static let joiningTime = Duration.milliseconds(500)
    private static let byteLimit = 128 << 20

    let destination: EditDestination
    private let start = ContinuousClock.now
    /// The lock also orders the items, so that no change follows the end of the input.
    private let members: Mutex<Members>
    /// Unbounded, because each block counts against the memory of its part.
    private let items: AsyncStream<Item>.Continuation
    private let inputEnded = OneShot<Void, CancellationError>()
    /// Unstructured, because any member may fail alone. Each complete part awaits it, or else the
    /// last one to fail.
    private let storing: Task<Void, any Error>

    init(of upload: MultipartUpload, firstByteCount: Int, with importer: FileImporter) {
        let (stream, items) = AsyncStream<Item>.makeStream()
        items.yield(.joined(byteCount: firstByteCount))
        self.items = items
        destination = importer.destination
        members = Mutex(Members(byteCount: firstByteCount))
        storing = Task {
            defer { items.finish() }
            try await PartBatch.store(stream, of: upload, with: importer)
        }
    }

    /// The content that fits into one batch.
    static func room(in destination: EditDestination) -> Int {
        let limit = destination.options.shardLimitByteCount ?? ShardPacker.defaultLimitByteCount
        let byteCount = min(limit, byteLimit)
        // The nodes and the run share the shard.
        return byteCount - byteCount / 64
    }

    /// - Returns: `false` if the batch is full or has ended, or the part would delay it too much.
    func join(byteCount: Int) -> Bool {
        members.withLock { members in
            let isLate = members.firstCompletion.map { .now - $0 > Self.joiningTime } == true
            guard !isLate, members.byteCount + byteCount <= Self.room(in: destination),
                case .enqueued = items.yield(.joined(byteCount: byteCount))
            else { return false }
            members.byteCount += byteCount
            members.arrivingCount += 1
            return true
        }
    }

    func add(_ block: RetainedBlock, in memory: PartMemory) { items.yield(.block(block, memory)) }

    func endBody() {
        update { members in
            members.arrivingCount -= 1
            members.hashingCount += 1
        }
    }

    /// Adds a part whose body is verified, and waits until the batch is stored.
    ///
    /// - Parameter waitLimit: Within these bounds, the first complete part waits for the other
    ///   bodies as long as the batch has been open.
    /// - Returns: `false` if the batch has ended without this part.
    func complete(_ change: PathChange, waitLimit: ClosedRange<Duration>) async throws -> Bool {
        let isFirst: Bool? = update { members in
            guard !members.isClosed else { return nil }
            items.yield(.change(change))
            members.hashingCount -= 1
            members.waitingCount += 1
            defer { members.firstCompletion = members.firstCompletion ?? .now }
            return members.firstCompletion == nil
        }
        guard let isFirst else { return false }
        if isFirst {
            let limit = min(max(.now - start, waitLimit.lowerBound), waitLimit.upperBound)
            // A cancelled request also stops waiting. The batch is still stored for the others.
            _ = try? await withTimeout(limit) { [inputEnded] in
                try await inputEnded.value(ifCancelled: CancellationError())
            }
            update { $0.isOverdue = true }
        }
        try await withTaskCancellationHandler {
            try await storing.value
        } onCancel: {
            stopWaiting()
        }
        return true
    }

    /// Gives up a part. Its blocks stay in the shard, where no file lists them.
    func fail(hasBodyEnded: Bool) async {
        update { members in
            if hasBodyEnded { members.hashingCount -= 1 } else { members.arrivingCount -= 1 }
        }
        guard members.withLock({ $0.isClosed && $0.firstCompletion == nil }) else { return }
        storing.cancel()
        // The batch has stored nothing, and each part reports its own error.
        _ = await storing.result
    }

    private func stopWaiting() {
        let isUnwanted = members.withLock { members in
            members.waitingCount -= 1
            return members.waitingCount == 0 && members.isClosed
        }
        if isUnwanted { storing.cancel() }
    }

    /// Ends the input as soon as no part is awaited.
    private func update<Value: Sendable>(_ change: (inout Members) -> Value) -> Value {
        members.withLock { members in
            let value = change(&members)
            if members.hashingCount == 0, members.arrivingCount == 0 || members.isOverdue {
                members.isClosed = true
                items.finish()
                inputEnded.resolve(.success(()))
            }
            return value
        }
    }

    private static func store(
        _ items: AsyncStream<Item>, of upload: MultipartUpload, with importer: FileImporter
    ) async throws {
        var iterator = items.makeAsyncIterator()
        var item = await iterator.next()
        // The parts that join before the first block share one reservation.
        var expectedByteCount = 0
        while case .joined(let byteCount) = item {
            expectedByteCount += byteCount
            item = await iterator.next()
        }
        guard item != nil else { return }
        try await importer.writeParts(expecting: expectedByteCount) { layer in
            var changes: [PathChange] = []
            while let current = item {
                switch current {
                case .joined: break
                case .block(let block, _): try await block.put(into: layer)
                case .change(let change): changes.append(change)
                }
                item = await iterator.next()
            }
            // Every part has failed.
            guard !changes.isEmpty else { throw CancellationError() }
            return (upload.changes(adding: changes), ())
        }
    }
}
