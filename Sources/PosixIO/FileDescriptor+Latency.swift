import CoreMetrics

extension FileDescriptor {
    private static let syncLatency = CoreMetrics.Timer(label: "ingestd_fsync_duration_seconds")

    /// Runs fsync or fdatasync and records its latency. After a failure, `errno` is preserved.
    func timedSync(_ call: () -> Int32) -> Int32 {
        let start = ContinuousClock.now
        let result = repeatingInterrupted(call)
        if result == 0 { Self.syncLatency.recordSeconds(start.duration(to: .now) / .seconds(1)) }
        return result
    }
}
