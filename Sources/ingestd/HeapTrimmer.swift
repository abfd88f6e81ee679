import PosixIO

/// Returns the free pages that `malloc` and the buffer pool keep resident to the system.
struct HeapTrimmer {
    /// The resident size is checked at the short interval while it grows, otherwise at the long one.
    private static let (shortInterval, longInterval) = (Duration.seconds(1), Duration.seconds(5))
    /// For the check of the heap, which costs more, and of the pool.
    private static let sweepInterval = Duration.seconds(30)
    /// A peer may wait for the others between the steps of its startup.
    private static let startupDuration = Duration.seconds(60)

    /// Below this resident size, reusing pages is worth more than returning them.
    private let pressureByteCount: Int
    private let growthByteCount: Int
    /// Resident bytes beyond the live heap, including the program's code.
    private let spareByteLimit: Int
    private let workers: WorkerPool

    init(budget: MemoryBudget, workers: WorkerPool) {
        pressureByteCount = budget.scaled(184 << 20)
        growthByteCount = budget.scaled(8 << 20)
        spareByteLimit = budget.scaled(80 << 20)
        self.workers = workers
    }

    func run() async throws {
        var (previous, trimmed) = (0, 0)
        var interval = Self.shortInterval
        var lastSweep = ContinuousClock.now
        let startupEnd = lastSweep + Self.startupDuration
        var wasGrowing = false
        while true {
            try await Task.sleep(for: interval)
            let resident = ProcessFigures.residentByteCount
            // Transfers would immediately fault in the buffers that they have just used.
            if resident > pressureByteCount { MappingPool.shared.trimUnused() }
            let isGrowing = resident > previous + (1 << 20)
            interval = isGrowing ? Self.shortInterval : min(interval * 2, Self.longInterval)
            trimmed = min(trimmed, resident)
            previous = resident
            // Loading the state and comparing it with the disks frees much that is not needed again.
            let hasStarted = wasGrowing && !isGrowing && (trimmed == 0 || .now < startupEnd)
            wasGrowing = isGrowing
            if hasStarted || resident > max(pressureByteCount, trimmed + growthByteCount) {
                trimmed = try await workers.run { relievePressure() }
            } else if lastSweep.duration(to: .now) >= Self.sweepInterval {
                lastSweep = .now
                trimmed = try await workers.run { sweep() }
            } else {
                continue
            }
            previous = trimmed
        }
    }

    /// - Returns: The resident size afterwards.
    private func relievePressure() -> Int {
        ProcessFigures.trim()
        return ProcessFigures.residentByteCount
    }

    /// - Returns: The resident size afterwards.
    private func sweep() -> Int {
        MappingPool.shared.trimUnused()
        if ProcessFigures.residentByteCount - ProcessFigures.allocatedByteCount > spareByteLimit {
            ProcessFigures.trim()
        }
        return ProcessFigures.residentByteCount
    }
}
