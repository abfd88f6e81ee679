import AsyncSupport
import Importer
import Multiformats
import Spill
import Synchronization

/// Decoded nodes and sorted directories, shared by all readers of a process.
///
/// Everything is keyed by CID, so nothing becomes stale. The mutexes guard single lookups.
package final class TreeCache: Sendable {
    struct DirectoryKey: Hashable {
        let cid: CID
        let position: HAMTNode.Position
    }

    /// A directory in all versions of one dataset.
    struct Place: Hashable {
        let lineage: Int
        let path: EditPath
    }

    /// Lets concurrent listings wait for one sort.
    private final class Sorting: Sendable {
        let lock = AsyncLock()
        let result = Mutex<SortedListing?>(nil)
    }

    /// A table costs one unit, for its file descriptor, plus one for each 16 MiB and for each 512
    /// changes in memory.
    private static let tableUnitLimit = 64
    private static let tableUnitByteCount = 16 << 20
    private static let tableUnitChangeCount = 512
    /// The approximate memory of a decoded link or change, in addition to its encoding.
    static let itemByteCount = 192

    let scratch: any ScratchSpace
    let directories: Mutex<RecentValues<DirectoryKey, DirectoryNode>>
    let runNodes: Mutex<RecentValues<CID, RunNode>>
    let outlines: Mutex<RecentValues<CID, RunOutline>>
    let gaps: Mutex<RecentValues<NameGaps.Key, NameGaps>>
    private let tables = Mutex(RecentValues<CID, Sorting>(capacity: tableUnitLimit))
    /// The HAMT that was last listed at each place. It is only a hint.
    private let listed = Mutex(RecentValues<Place, CID>(capacity: tableUnitLimit))

    /// - Parameter byteLimit: The approximate memory for decoded nodes.
    package init(scratch: any ScratchSpace, byteLimit: Int = 32 << 20) {
        self.scratch = scratch
        directories = Mutex(RecentValues(capacity: byteLimit / 2))
        runNodes = Mutex(RecentValues(capacity: byteLimit / 4))
        outlines = Mutex(RecentValues(capacity: byteLimit / 4))
        gaps = Mutex(RecentValues(capacity: byteLimit / 8))
    }

    /// Decodes and keeps a node of a run. The block must match its CID.
    @discardableResult
    package func addRunNode(_ cid: CID, block: [UInt8]) throws(EditError) -> RunNode {
        let node = try RunNode(cid, block: block)
        let cost = 2 * block.count + Self.itemByteCount * (1 + node.changes.count)
        runNodes.withLock { $0.insert(node, for: cid, cost: cost) }
        return node
    }

    /// The listing of a HAMT.
    ///
    /// - Parameter make: Is called if it is not cached, with the previous listing of the place.
    func sortedListing(
        _ cid: CID, at place: Place?, make: (SortedListing?) async throws -> SortedListing
    ) async throws -> SortedListing {
        let previous = place.flatMap { place in listed.withLock { $0.value(for: place) } }
        let (sorting, earlier) = tables.withLock { tables in
            let earlier = previous.flatMap { tables.value(for: $0) }
            if let sorting = tables.value(for: cid) { return (sorting, earlier) }
            let sorting = Sorting()
            tables.insert(sorting, for: cid)
            return (sorting, earlier)
        }
        let listing = try await sorting.lock.withLock {
            if let listing = sorting.result.withLock({ $0 }) { return listing }
            let listing = try await make(earlier?.result.withLock { $0 })
            sorting.result.withLock { $0 = listing }
            let cost =
                1 + listing.table.byteCount / Self.tableUnitByteCount
                + listing.changeCount / Self.tableUnitChangeCount
            tables.withLock { $0.insert(sorting, for: cid, cost: cost) }
            return listing
        }
        if let place { listed.withLock { $0.insert(cid, for: place) } }
        return listing
    }
}
