import AsyncSupport

/// The requests that wait for their draft's next batch.
struct DraftQueue {
    struct Entry: Sendable {
        let request: DraftRequest
        let destination: EditDestination
        let result = OneShot<DraftWriteResult, any Error>()
    }

    private static let batchRequestLimit = 256
    private static let batchByteLimit = 16 << 20

    /// Has a key for each draft that a task is serving.
    private var lanes: [DraftAddress: [Entry]] = [:]
    private(set) var isClosed = false
    private(set) var count = 0

    /// - Returns: Whether the caller must start a task that serves the draft.
    mutating func append(_ entry: Entry, to address: DraftAddress) -> Bool {
        let isNew = lanes[address] == nil
        lanes[address, default: []].append(entry)
        count += 1
        return isNew
    }

    /// Takes the oldest request and those that can share its upload.
    ///
    /// - Returns: `nil` if none is waiting. The serving task must then end.
    mutating func takeBatch(of address: DraftAddress) -> [Entry]? {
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
