import ShardPlanner
import Spill
import Synchronization

/// Keeps the filters of small layers and the derived indexes of tiny ones in memory.
final class SmallIndexCache: Sendable {
    struct Key: Hashable {
        /// A stored index, or the layer of a derived one. Neither ever changes.
        let upload: UploadID
        let isExact: Bool
    }

    /// What an item takes besides its bytes.
    private static let overheadByteCount = 512
    private static let indexCapacity = 4 << 20

    /// Both are shared by all reads.
    private let filters = Mutex(RecentValues<Key, BloomFilter>(capacity: 2 << 20))
    private let indexes = Mutex(RecentValues<Key, DerivedIndex>(capacity: indexCapacity))

    func filter(for key: Key) -> BloomFilter? { filters.withLock { $0.value(for: key) } }

    func index(for key: Key) -> DerivedIndex? { indexes.withLock { $0.value(for: key) } }

    func insert(_ filter: BloomFilter, for key: Key) {
        let cost = filter.byteCount + Self.overheadByteCount
        filters.withLock { $0.insert(filter, for: key, cost: cost) }
    }

    func insert(_ index: DerivedIndex, for key: Key) {
        let cost = index.reader.byteCount + Self.overheadByteCount
        guard cost <= Self.indexCapacity / 2 else { return }
        indexes.withLock { $0.insert(index, for: key, cost: cost) }
    }
}
