import DatasetIndex
import Logging
import Multiformats
import Pinset
import ShardPlanner
import Synchronization

/// Opens the indexes of datasets, and derives a temporary one where a read cannot do without.
package final class IndexCatalog: Sendable {
    private static let recentRootLimit = 4

    private let shards: ShardReader
    private let pages: IndexPageCache
    private let temporary = TemporaryIndexes { try await $0.readable() }
    private let reachable = TemporaryIndexes { try await $0.reachable() }
    /// Most recent first. Shared by all reads.
    private let recent = Mutex<[CID]>([])

    init(shards: ShardReader) {
        self.shards = shards
        pages = IndexPageCache(shards: shards)
    }

    private var environment: ReadEnvironment { shards.environment }

    /// The whole index of a layout in a scratch file, derived from the shards if necessary.
    package func load(root: CID, layout: UploadID) async throws -> IndexReader {
        let stored = try await environment.driver.read { [peer = environment.peer] in
            StoredIndex(root: root, layout: layout, in: $0, localPeer: peer)
        }
        if let stored {
            do {
                return try await stored.download(from: shards)
            } catch {
                try await report(error, of: stored)
            }
        }
        return try await IndexDerivation(root: root, layout: layout, shards: shards).complete()
    }

    var recentRoots: [CID] { recent.withLock { $0 } }

    func noteUse(of root: CID) {
        recent.withLock { roots in
            guard roots.first != root else { return }
            roots = [root] + roots.filter { $0 != root }.prefix(Self.recentRootLimit - 1)
        }
    }

    func stored(root: CID, layout: UploadID, in state: PinsetState) -> IndexHandle? {
        StoredIndex(root: root, layout: layout, in: state, localPeer: environment.peer).map {
            IndexHandle(root: root, layout: layout, storage: .stored($0, pages))
        }
    }

    /// A temporary index of the readable shards. The first call scans them.
    func derived(root: CID, layout: UploadID) async throws -> IndexHandle {
        let index = try await temporary.index(
            IndexDerivation(root: root, layout: layout, shards: shards))
        return IndexHandle(
            root: root, layout: layout, storage: .derived(index, environment.storage.workers)
        )
    }

    /// A temporary index without the dead and the unreachable blocks of a root's current layout.
    func derived(reachableFrom pin: RootRecord) async throws -> IndexHandle {
        let (root, layout) = (pin.root, pin.upload)
        if pin.layout.hasOnlyReachableBlocks, pin.liveByteCount == nil {
            return try await derived(root: root, layout: layout)
        }
        let index = try await reachable.index(
            IndexDerivation(root: root, layout: layout, shards: shards))
        return IndexHandle(
            root: root, layout: layout, storage: .derived(index, environment.storage.workers))
    }

    /// Logs why an index is unusable. Throws if the task was cancelled.
    func report(_ error: any Error, of index: IndexHandle) async throws {
        try Task.checkCancellation()
        if case .stored(let stored, _) = index.storage { try await report(error, of: stored) }
    }

    private func report(_ error: any Error, of index: StoredIndex) async throws {
        try Task.checkCancellation()
        environment.log.info(
            "cannot read a dataset index", metadata: ["root": "\(index.root)", "error": "\(error)"])
        guard error is CorruptIndex else { return }
        pages.removeAll()
        try await index.requestInspection(by: shards)
    }
}
