import PosixIO

/// One store's share of the process's memory and file descriptors.
struct ShardStoreLimits: Sendable {
    /// Shard files that stay open for readers. Each has up to two descriptors and a cache.
    var openFileCount = 128
    var catalogue = BlockCatalogueLimits.standard

    /// The limits of a data directory.
    init(descriptors: DescriptorBudget = .current) {
        openFileCount = min(openFileCount, descriptors.cachedShardCount / 2)
    }

    /// The limits of one of `diskCount` disks, which together get about as much as a data directory,
    /// scaled to the memory budget, and stay within the descriptor budget.
    init(diskCount: Int, memory: MemoryBudget = .current, descriptors: DescriptorBudget = .current)
    {
        let count = max(1, diskCount)
        func share(of whole: Int) -> Int { min(whole, memory.scaled(whole) / count) }
        let affordableCount = descriptors.cachedShardCount / 2 / count
        openFileCount = max(1, min(max(16, share(of: openFileCount)), affordableCount))
        catalogue.filterByteLimit = share(of: catalogue.filterByteLimit)
        catalogue.memoryEntryLimit = max(8192, share(of: catalogue.memoryEntryLimit))
    }
}
