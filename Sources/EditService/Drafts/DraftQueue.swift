import AsyncSupport
import PeerRuntime
import Pinset

/// The requests that wait for their draft's next batch.
struct DraftQueue {
    struct Entry: Sendable {
        let request: DraftRequest
        let destination: EditDestination
        let actors = AuditActor.current
        let fences = WriteFence.current
        let result = OneShot<DraftWriteResult, any Error>()

        /// Whether its payload is in memory, and it can join a batch for this destination.
        fileprivate func isSmall(for other: EditDestination) -> Bool {
            request.sharesBatch && request.payload.upload == nil && destination == other
        }
    }

    /// A wait for the clients of the previous batch.
    private struct Pause {
        let destination: EditDestination
        var missingCount: Int
        let end = OneShot<Void, CancellationError>()
    }

    private static let batchRequestLimit = 256
    private static let batchByteLimit = 16 << 20
    /// From this size on, the bytes of a batch cost more than its commands and flushes.
    private static let largeBatchByteCount = 4 << 20

    /// Has a key for each draft that a task is serving.
    private var lanes: [DraftAddress: [Entry]] = [:]
    private var pauses: [DraftAddress: Pause] = [:]
    private(set) var isClosed = false
    private(set) var count = 0

    /// - Returns: Whether the caller must start a task that serves the draft.
    mutating func append(_ entry: Entry, to address: DraftAddress) -> Bool {
        let isNew = lanes[address] == nil
        lanes[address, default: []].append(entry)
        count += 1
        pauses[address]?.missingCount -= 1
        if let pause = pauses[address],
            pause.missingCount == 0 || !entry.isSmall(for: pause.destination)
                || lanes[address]?.count == Self.batchRequestLimit
        {
            pause.end.resolve(.success(()))
        }
        return isNew
    }

    /// Expects as many new requests as a completed batch had, until the next `takeBatch`.
    ///
    /// - Returns: Resolved when they have arrived, or one that cannot join them has. `nil` if
    ///   waiting would gain nothing.
    mutating func pause(_ address: DraftAddress, after batch: [Entry])
        -> OneShot<Void, CancellationError>?
    {
        guard let destination = batch.first?.destination, let waiting = lanes[address] else {
            return nil
        }
        let all = batch + waiting
        guard waiting.count < Self.batchRequestLimit,
            all.allSatisfy({ $0.isSmall(for: destination) }),
            all.reduce(0, { $0 + $1.request.payload.memoryByteCount }) < Self.largeBatchByteCount
        else { return nil }
        let pause = Pause(destination: destination, missingCount: batch.count)
        pauses[address] = pause
        return pause.end
    }

    /// Takes the oldest request and those that can share its upload.
    ///
    /// - Returns: `nil` if none is waiting. The serving task must then end.
    mutating func takeBatch(of address: DraftAddress) -> [Entry]? {
        pauses[address] = nil
        guard let waiting = lanes.removeValue(forKey: address), let first = waiting.first else {
            return nil
        }
        var (batch, rest) = ([first], [Entry]())
        var byteCount = first.request.payload.memoryByteCount
        for entry in waiting.dropFirst() {
            if batch.count < Self.batchRequestLimit, byteCount < Self.batchByteLimit,
                first.request.sharesBatch, entry.request.sharesBatch,
                entry.destination == first.destination
            {
                batch.append(entry)
                byteCount += entry.request.payload.memoryByteCount
            } else {
                rest.append(entry)
            }
        }
        lanes[address] = rest
        count -= batch.count
        return batch
    }

    /// - Returns: `false` if the request is in a batch already.
    mutating func remove(_ entry: Entry, from address: DraftAddress) -> Bool {
        guard let index = lanes[address]?.firstIndex(where: { $0.result === entry.result }) else {
            return false
        }
        lanes[address]?.remove(at: index)
        count -= 1
        return true
    }

    /// - Returns: The requests that were waiting.
    mutating func close() -> [Entry] {
        defer { (lanes, count, isClosed) = ([:], 0, true) }
        return Array(lanes.values.joined())
    }
}
