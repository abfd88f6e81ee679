import Importer
import Logging
import Multiformats
import NIOCore
import Pinset
import PosixIO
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
        /// The layers that `refreshIndex` last saw. Empty if the read began without an index.
        var layers: [UploadID] = []
        /// Links lead from a visible root to `start`, and therefore to every block of the read.
        var isStartLinked = false
    }

    let reader: BlockReader
    let root: CID
    let start: CID
    let leases: ReadLeases
    /// Set if the read uses nothing but these layers.
    let explicitLayers: (@Sendable (PinsetState) -> [IndexedLayer])?
    /// The indexes that `locate` and checked walks have opened, with their downloaded copies.
    /// A lock, because any task may look blocks up.
    let checkedIndexes = Mutex<[IndexedLayer: LayerIndex]>([:])
    private let source: PeerID?
    /// Updated by concurrent read-ahead.
    private let state: Mutex<Hints>

    init(_ reader: BlockReader, root: CID, start: CID, source: PeerID?) async throws {
        let leases = ReadLeases(of: root, on: reader.environment.storage)
        let hints = try await reader.environment.driver.read(.committed) { state -> Hints in
            guard source == nil, reader.restrictedToken == nil, let pin = state.root(root) else {
                return Hints()
            }
            if let index = reader.indexes.stored(root: root, layout: pin.upload, in: state) {
                return Hints(index: index, roots: [root], layers: index.layerIDs)
            }
            guard pin.layout.layers.isEmpty else { return Hints(roots: [root]) }
            let last = state.shard(ofUpload: pin.upload, number: max(0, pin.shardCount - 1))
            let holder = last?.copies.first { $0.isGood && state.peer($0.peer)?.status == .up }
            return Hints(peer: holder.map { state.owner(of: $0.peer) }, roots: [root])
        }
        if hints.index != nil { reader.indexes.noteUse(of: root) }
        self.reader = reader
        self.root = root
        self.start = start
        self.leases = leases
        self.source = source
        explicitLayers = nil
        state = Mutex(hints)
    }

    init(
        _ reader: BlockReader, root: CID,
        layers: @escaping @Sendable (PinsetState) -> [IndexedLayer]
    ) async throws {
        self.reader = reader
        self.root = root
        start = root
        leases = ReadLeases(of: root, on: reader.environment.storage)
        source = nil
        explicitLayers = layers
        state = Mutex(Hints())
        _ = try await refreshIndex()
    }

    var hints: Hints { state.withLock { $0 } }

    func updateHints(_ change: (inout Hints) -> Void) { state.withLock { change(&$0) } }

    /// Reads a block and verifies it against its CID. The block need not belong to the DAG.
    ///
    /// - Throws: `BlockReadError.notFound` only if every peer confirmed that it is not stored.
    package func block(_ cid: CID) async throws -> ByteBuffer {
        if let data = cid.identityData { return ByteBuffer(bytes: data) }
        do {
            return try await load(cid)
        } catch let error as PosixIO.IOError where error.isNoSpace || error.isOfProcess {
            throw error
        } catch  where error is ShardFileError || error is PosixIO.IOError {
            // The cause names a file of the daemon, so it goes only to the log.
            reader.environment.log.error(
                "cannot read a local block", metadata: ["error": "\(error)"])
            throw BlockReadError.unreadable(cid)
        }
    }

    private func load(_ cid: CID) async throws -> ByteBuffer {
        guard let source else { return try await BlockLookup(cid, in: self).run() }
        if source == reader.environment.peer {
            return try await reader.auditLocalBlock(cid, leases: leases)
        }
        return try await PeerSearch(cid, reader.environment).block(from: source)
    }

    /// Keeps the shards of the root through its deletion, for as long as the result is referenced.
    /// The leases suffice for local replicas.
    ///
    /// - Parameter byteCount: Of the download; `nil` if it is unknown.
    package func hold(forDownloadOf byteCount: Int?) async throws -> (any Sendable)? {
        let environment = reader.environment
        guard let hold = reader.holdLayout, byteCount ?? .max > BlockReader.unheldByteCount,
            environment.driver.isLogReachable
        else { return nil }
        let layout = try await environment.driver.read(.applied) {
            [root = hints.roots.first ?? root] state -> UploadID? in
            guard !state.modes.contains(.readOnly),
                environment.network != nil || state.codedShardCount > 0,
                let pin = state.root(root), pin.payloadByteCount > BlockReader.unheldByteCount
            else { return nil }
            return pin.upload
        }
        return layout.map(hold)
    }

    /// Follows a path of directory entries.
    package func resolve(_ path: [[UInt8]], below start: CID) async throws
        -> PathResolver.Resolution
    {
        var resolver = PathResolver(root: start, path: path)
        while true {
            switch try resolver.next() {
            case .needBlock(let cid):
                // A cached directory is read too, because that decides whether it may be served.
                try supply(await block(cid), for: cid, to: &resolver)
            case .resolved(let resolution):
                return resolution
            }
        }
    }

    private func supply(_ bytes: ByteBuffer, for cid: CID, to resolver: inout PathResolver) throws {
        let key = resolver.awaitedKey
        var slots = reader.directories[key]
        let isCached = slots != nil
        try bytes.withUnsafeReadableBytes { try resolver.supply($0, for: cid, slots: &slots) }
        guard let slots, !isCached else { return }
        // Each name is an allocation, and the block bounds their total length.
        let slotsByteCount = slots.count * (MemoryLayout<HAMTNode.Slot>.stride + 48)
        reader.directories.insert(slots, for: key, cost: 512 + bytes.readableBytes + slotsByteCount)
    }

    /// Continues without an index that has failed. Throws if the task was cancelled.
    func abandon(_ index: IndexHandle) throws {
        try Task.checkCancellation()
        updateHints { if $0.index === index { $0.index = nil } }
    }

    /// Follows a merge or a compaction. A read of explicit layers also reopens an abandoned index.
    ///
    /// - Returns: The new index, if there is one.
    func refreshIndex() async throws -> IndexHandle? {
        let known = hints
        guard explicitLayers != nil || !known.layers.isEmpty else { return nil }
        let index = try await reader.environment.driver.read(.committed) {
            [reader, root, explicitLayers] state -> IndexHandle? in
            if let layers = explicitLayers?(state) {
                guard known.index?.layerIDs != layers.map(\.id) else { return nil }
                return reader.indexes.open(root, layers: layers, for: .read, in: state)
            }
            guard let pin = state.root(root), state.layers(of: pin.upload) != known.layers
            else { return nil }
            return reader.indexes.stored(root: root, layout: pin.upload, in: state)
        }
        if let index { updateHints { ($0.index, $0.layers) = (index, index.layerIDs) } }
        return index
    }
}
