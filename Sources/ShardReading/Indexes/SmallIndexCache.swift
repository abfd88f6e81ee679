import PosixIO
import ShardPlanner
import Spill

/// Keeps the filters of small layers and the derived indexes of tiny ones in memory.
struct SmallIndexCache: Sendable {
    struct Key: Hashable {
        /// A stored index, or the layer of a derived one. Neither ever changes.
        let upload: UploadID
        let isExact: Bool
    }

    /// What an item takes besides its bytes.
    private static let overheadByteCount = 512

    let filters = SharedCache<Key, BloomFilter>(capacity: MemoryBudget.current.scaled(2 << 20))
    let indexes = SharedCache<Key, DerivedIndex>(capacity: MemoryBudget.current.scaled(4 << 20))

    func insert(_ filter: BloomFilter, for key: Key) {
        filters.insert(filter, for: key, cost: filter.byteCount + Self.overheadByteCount)
    }

    func insert(_ index: DerivedIndex, for key: Key) {
        indexes.insert(index, for: key, cost: index.reader.byteCount + Self.overheadByteCount)
    }
}
