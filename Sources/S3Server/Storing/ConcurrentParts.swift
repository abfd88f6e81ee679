import EditService

/// The parts that are in progress on this peer, and the batch that the next one joins (RFC 0031).
struct ConcurrentParts {
    private struct Lane {
        /// Of all requests in progress, also those outside a batch. A number can occur twice.
        var numbers: [Int] = []
        var lastOverlap: ContinuousClock.Instant?
        weak var batch: PartBatch?
    }

    /// A client that has sent parts concurrently is expected to continue within this time.
    private static let overlapTime = Duration.seconds(2)

    /// By the name of the upload's draft.
    private var lanes: [String: Lane] = [:]

    /// Registers a request until `end`.
    ///
    /// - Returns: Whether it may share a shard. A part that has no others to wait for does not,
    ///   nor does the retry of one that is still in progress.
    mutating func begin(_ number: Int, in draft: String, at now: ContinuousClock.Instant) -> Bool {
        lanes = lanes.filter { _, lane in
            !lane.numbers.isEmpty || lane.lastOverlap.map { now - $0 < Self.overlapTime } == true
        }
        let mayShare = lanes[draft]?.numbers.contains(number) == false
        lanes[draft, default: Lane()].numbers.append(number)
        return mayShare
    }

    /// Adds a registered part to the open batch of its upload, or else to a new one.
    mutating func join(_ upload: MultipartUpload, byteCount: Int, with importer: FileImporter)
        -> PartBatch
    {
        if let batch = lanes[upload.draft]?.batch, batch.destination == importer.destination,
            batch.join(byteCount: byteCount)
        {
            return batch
        }
        let batch = PartBatch(of: upload, firstByteCount: byteCount, with: importer)
        lanes[upload.draft]?.batch = batch
        return batch
    }

    mutating func end(_ number: Int, in draft: String, at now: ContinuousClock.Instant) {
        guard let numbers = lanes[draft]?.numbers, let index = numbers.firstIndex(of: number)
        else { return }
        if numbers.count > 1 { lanes[draft]?.lastOverlap = now }
        lanes[draft]?.numbers.remove(at: index)
    }
}
