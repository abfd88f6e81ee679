import PosixIO

/// Returns the free pages that `malloc` keeps resident to the system.
struct HeapTrimmer {
    /// Below this resident size, reusing pages is worth more than returning them.
    private static let pressureByteCount = 184 << 20
    private static let growthByteCount = 8 << 20
    /// Resident bytes beyond the live heap, including the program's code.
    private static let spareByteLimit = 80 << 20

    let workers: WorkerPool

    /// Checks the resident size every second, and the heap, which costs more, every 30 seconds.
    func run() async throws {
        var trimmedByteCount = 0
        for second in 1... {
            try await Task.sleep(for: .seconds(1))
            let resident = ProcessFigures.residentByteCount
            trimmedByteCount = min(trimmedByteCount, resident)
            let hasGrown =
                resident > max(Self.pressureByteCount, trimmedByteCount + Self.growthByteCount)
            guard hasGrown || second.isMultiple(of: 30) else { continue }
            trimmedByteCount = try await workers.run {
                if hasGrown || resident - ProcessFigures.allocatedByteCount > Self.spareByteLimit {
                    ProcessFigures.trim()
                }
                return ProcessFigures.residentByteCount
            }
        }
    }
}
