import PosixIO

/// One store's share of the process's memory and file descriptors.
struct ShardStoreLimits: Sendable {
    /// Shard files that stay open for readers. Each has up to two descriptors and a cache.
    var openFileCount = 128
    var catalogue = BlockCatalogueLimits.standard

    /// The limits of a data directory.
    init() {}

    /// The limits of one of `diskCount` disks, which together get about as much as a data directory,
    /// scaled to the memory budget, and at most a quarter of the descriptors.
    init(
        diskCount: Int, memory: MemoryBudget = .current,
        descriptorLimit: Int = OpenFileLimit.current
    ) {
        let count = max(1, diskCount)
        func share(of whole: Int) -> Int { min(whole, memory.scaled(whole) / count) }
        openFileCount = max(1, min(max(16, share(of: openFileCount)), descriptorLimit / 8 / count))
        catalogue.filterByteLimit = share(of: catalogue.filterByteLimit)
        catalogue.memoryEntryLimit = max(8192, share(of: catalogue.memoryEntryLimit))
    }
}
