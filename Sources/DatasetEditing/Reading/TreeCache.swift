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

    /// Lets concurrent listings wait for one sort.
    private final class Sorting: Sendable {
        let lock = AsyncLock()
        let result = Mutex<SortedDirectory?>(nil)
    }

    /// A table costs one unit, for its file descriptor, plus one for each 16 MiB.
    private static let tableUnitLimit = 64
    private static let tableUnitByteCount = 16 << 20
    /// The approximate memory of a decoded link or change, in addition to its encoding.
    static let itemByteCount = 192

    let scratch: any ScratchSpace
    let directories: Mutex<RecentValues<DirectoryKey, DirectoryNode>>
    let runNodes: Mutex<RecentValues<CID, RunNode>>
    let outlines: Mutex<RecentValues<CID, RunOutline>>
    private let tables = Mutex(RecentValues<CID, Sorting>(capacity: tableUnitLimit))

    /// - Parameter byteLimit: The approximate memory for decoded nodes.
    package init(scratch: any ScratchSpace, byteLimit: Int = 32 << 20) {
        self.scratch = scratch
        directories = Mutex(RecentValues(capacity: byteLimit / 2))
        runNodes = Mutex(RecentValues(capacity: byteLimit / 4))
        outlines = Mutex(RecentValues(capacity: byteLimit / 4))
    }

    /// Decodes and keeps a node of a run. The block must match its CID.
    @discardableResult
    package func addRunNode(_ cid: CID, block: [UInt8]) throws(EditError) -> RunNode {
        let node = try RunNode(cid, block: block)
        let cost = 2 * block.count + Self.itemByteCount * (1 + node.changes.count)
        runNodes.withLock { $0.insert(node, for: cid, cost: cost) }
        return node
    }

    /// The table of a HAMT. `entries` is only read if the table is not cached.
    func sortedDirectory(_ cid: CID, entries: EntryCursor) async throws -> SortedDirectory {
        let sorting = tables.withLock { tables in
            if let sorting = tables.value(for: cid) { return sorting }
            let sorting = Sorting()
            tables.insert(sorting, for: cid)
            return sorting
        }
        return try await sorting.lock.withLock {
            if let table = sorting.result.withLock({ $0 }) { return table }
            let table = try await SortedDirectory(entries, scratch: scratch)
            sorting.result.withLock { $0 = table }
            let cost = 1 + table.byteCount / Self.tableUnitByteCount
            tables.withLock { $0.insert(sorting, for: cid, cost: cost) }
            return table
        }
    }
}
