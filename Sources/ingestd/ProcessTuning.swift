import CShims
import Foundation
import NIOCore
import PosixIO

/// Sizes the allocator and the event loops, unless their own environment variables do.
enum ProcessTuning {
    /// Call it once, before the first use of the network.
    static func sizeEventLoops() {
        guard ProcessInfo.processInfo.environment["NIO_SINGLETON_GROUP_LOOP_COUNT"] == nil else {
            return
        }
        NIOSingletons.groupLoopCountSuggestion = ProcessorCount.available
    }

    /// Call it before starting threads: glibc fixes its arena limit when one of them allocates.
    static func tuneAllocator(for budget: MemoryBudget) {
        let count = arenaCount(for: budget, environment: ProcessInfo.processInfo.environment)
        // Receive buffers of 256 KiB and blocks of 1 MiB are reused instead of mapped anew.
        // Larger allocations, such as spill tables, go back to the system when they are freed.
        // `malloc_trim` skips the top of all arenas but the first, so the trim threshold bounds them.
        cshims_tune_malloc(9 << 20, 24 << 20, Int32(count ?? 0))
    }

    /// More arenas reduce lock contention, but each retains free memory.
    ///
    /// - Returns: `nil` if the environment sets the number.
    static func arenaCount(for budget: MemoryBudget, environment: [String: String]) -> Int? {
        let isSet =
            environment["MALLOC_ARENA_MAX"]?.isEmpty == false
            || environment["GLIBC_TUNABLES"]?.contains("glibc.malloc.arena_max=") == true
        return isSet ? nil : max(2, min(budget.processorCount, budget.scaled(2)))
    }
}
