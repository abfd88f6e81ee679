import PosixIO

/// Limits the time that scrapes spend measuring the heap.
///
/// `mallinfo2` walks every free chunk under the allocator's locks, so its cost grows with the state.
actor HeapSampler {
    private var sample: (byteCount: Int, expiry: ContinuousClock.Instant)?

    /// A sample is reused for 1,000 times the duration of its measurement, up to a minute.
    func allocatedByteCount() -> Int {
        let start = ContinuousClock.now
        if let sample, start < sample.expiry { return sample.byteCount }
        let byteCount = ProcessFigures.allocatedByteCount
        let lifetime: Duration = min(start.duration(to: .now) * 1000, Duration.seconds(60))
        sample = (byteCount, start + lifetime)
        return byteCount
    }
}
