import Importer
import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage
import Synchronization

/// One read of a DAG. It remembers the index or peer that supplied its blocks so far.
package final class DatasetReader: Sendable {
    /// Where the next block probably is.
    struct Hints: Sendable {
        var index: IndexHandle?
        var peer: PeerID?
        /// Pinned roots that may contain the DAG.
        var roots: [CID] = []
        /// The number of peers that consecutive bytes are spread over.
        var stripeWidth = 1
    }

    let reader: BlockReader
    let root: CID
    let lease: ReadLease
    private let source: PeerID?
    /// Updated by concurrent read-ahead.
    private let state: Mutex<Hints>

    init(_ reader: BlockReader, root: CID, source: PeerID?) async throws {
        let lease = reader.environment.storage.store.beginReading(of: root)
        let hints = try await reader.environment.driver.read { state -> Hints in
            guard source == nil, reader.restrictedToken == nil, let pin = state.root(root) else {
                return Hints()
            }
            if let index = reader.indexes.stored(root: root, layout: pin.upload, in: state) {
                let width = pin.options.policy.erasure?.dataCount ?? 1
                return Hints(index: index, roots: [root], stripeWidth: width)
            }
            let last = state.shard(ofUpload: pin.upload, number: max(0, pin.shardCount - 1))
            let holder = last?.copies.first { $0.isGood && state.peer($0.peer)?.status == .up }
            return Hints(peer: holder?.peer, roots: [root])
        }
        if hints.index != nil { reader.indexes.noteUse(of: root) }
        self.reader = reader
        self.root = root
        self.lease = lease
        self.source = source
        state = Mutex(hints)
    }

    var hints: Hints { state.withLock { $0 } }

    func updateHints(_ change: (inout Hints) -> Void) { state.withLock { change(&$0) } }

    /// Reads a block and verifies it against its CID. The block need not belong to the DAG.
    ///
    /// - Throws: `BlockReadError.notFound` only if every peer confirmed that it is not stored.
    package func block(_ cid: CID) async throws -> ByteBuffer {
        if let data = cid.identityData { return ByteBuffer(bytes: data) }
        guard let source else { return try await BlockLookup(cid, in: self).run() }
        if source == reader.environment.peer {
            return try await reader.localBlock(cid, lease: lease).bytes
        }
        return try await PeerSearch(cid, reader.environment).block(from: source)
    }

    /// Follows a path of directory entries.
    package func resolve(_ path: [[UInt8]], below start: CID) async throws
        -> PathResolver.Resolution
    {
        var resolver = PathResolver(root: start, path: path)
        while true {
            switch try resolver.next() {
            case .needBlock(let cid):
                let bytes = try await block(cid)
                try bytes.withUnsafeReadableBytes { try resolver.supply($0, for: cid) }
            case .resolved(let resolution):
                return resolution
            }
        }
    }

    /// Continues without an index that has failed.
    func abandon(_ index: IndexHandle, after error: any Error) async throws {
        try await reader.indexes.report(error, of: index)
        updateHints { if $0.index?.layout == index.layout { $0.index = nil } }
    }
}
