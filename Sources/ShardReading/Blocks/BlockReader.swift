import Importer
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// The entry point for reading verified blocks. Copies share their caches and memory budget.
package struct BlockReader: Sendable {
    /// A stalled connection keeps up to three writes in memory after its batch is evicted.
    static let smallestWriteByteCount = 32 << 10
    /// A download fetches this much when it begins, so it need not hold the rest.
    package static let unheldByteCount = 8 << 20

    /// Keeps the shards of a layout on all peers for as long as the result is referenced.
    package var holdLayout: (@Sendable (UploadID) -> any Sendable)?
    package private(set) var shards: ShardReader
    package let indexes: IndexCatalog
    let budget = ReadBudget(.current)
    let listNodes = DerivedListNodes()
    let rootsInUse = RootsInUse()
    /// These two hold facts that follow from a CID, and grant no access to its block.
    let directories = SharedCache<PathResolver.DirectoryKey, [HAMTNode.Slot]>(
        capacity: MemoryBudget.current.scaled(4 << 20))
    let pieceDigests = SharedCache<CID, PieceDigests>(
        capacity: MemoryBudget.current.scaled(8 << 20))
    let linkedBlocks = LinkedBlocks()
    /// See `confined(to:)`.
    private(set) var restrictedToken: TokenRecord?

    /// - Parameter network: `nil` for a standalone daemon.
    package init(
        peer: PeerID, driver: any ReplicatedState, storage: LocalStorage,
        network: (any PeerNetwork)?, log: Logger
    ) {
        shards = ShardReader(
            peer: peer, driver: driver, storage: storage, network: network, log: log)
        indexes = IndexCatalog(shards: shards)
    }

    var environment: ReadEnvironment { shards.environment }

    /// Reports local damage that another replica made up for.
    package var whenDamaged: @Sendable (any Error) -> Void {
        get { environment.whenDamaged }
        set { shards.environment.whenDamaged = newValue }
    }

    /// Whether readers hold so much memory that read-ahead has stopped.
    package var isShortOfMemory: Bool { budget.isUnderPressure }

    /// How many bytes a response may copy into one write, given the memory that readers hold.
    package var writeByteCount: Int {
        if budget.grantsRevocableMemory { return Self.smallestWriteByteCount }
        return isShortOfMemory ? 128 << 10 : 512 << 10
    }

    /// A reader whose `open` and `block` find only blocks that are reachable from a root which the
    /// token may see. It has no effect unless the token is restricted to datasets.
    package func confined(to token: TokenRecord?) -> BlockReader {
        var reader = self
        if token?.isRestricted == true { reader.restrictedToken = token }
        return reader
    }

    /// Begins a read of a DAG. Local shards that are unpinned meanwhile stay readable for it.
    ///
    /// - Parameters:
    ///   - root: Preferably a pinned root, which saves a search.
    ///   - start: The block at which the read begins, if that is not `root`. A confined reader
    ///     relies on the caller to request only this block and those that it links to.
    ///   - source: Restricts the read to the replicas of one peer. A confined reader ignores it.
    package func open(_ root: CID, startingAt start: CID? = nil, from source: PeerID? = nil)
        async throws -> DatasetReader
    {
        try await DatasetReader(
            self, root: root, start: start ?? root, source: restrictedToken == nil ? source : nil)
    }

    /// Reads a single block from wherever it is.
    package func block(_ cid: CID) async throws -> ByteBuffer {
        try await open(cid).block(cid)
    }

    /// Reads a block from this peer's replicas, or derives it from the state.
    package func localBlock(_ cid: CID) async throws -> ByteBuffer {
        try await localBlock(cid, leases: nil, checksPresence: true).bytes
    }

    /// Like `localBlock`, but the block must be intact on every disk that has it, and it is absent
    /// only if all disks are online.
    func auditLocalBlock(_ cid: CID, leases: ReadLeases?) async throws -> ByteBuffer {
        do {
            return try await localBlock(
                cid, leases: leases, checksPresence: true, checksAllDisks: true
            ).bytes
        } catch BlockReadError.notFound {
            let offline = try await environment.driver.read {
                $0.holders(of: environment.peer).filter(environment.isDown).map(\.peer)
            }
            if offline.isEmpty { throw BlockReadError.notFound(cid) }
            throw LocalSearch(cid: cid, environment: environment).unavailable(on: offline)
        }
    }

    /// - Parameter checksPresence: Fails instead of reading a deleted file that is still open.
    func localBlock(
        _ cid: CID, leases: ReadLeases?, checksPresence: Bool = false, checksAllDisks: Bool = false
    ) async throws -> (
        bytes: ByteBuffer, shard: CID?
    ) {
        if let data = cid.identityData { return (ByteBuffer(bytes: data), nil) }
        let (copies, errors) = try await LocalSearch(cid: cid, environment: environment).run(
            isExhaustive: checksAllDisks
        ) {
            try load(cid, from: $0, lease: leases?[$0], checksPresence: checksPresence)
        }
        if let error = errors.first, copies.isEmpty || checksAllDisks { throw error }
        if let stored = copies.first { return (stored.bytes, stored.shard) }
        guard let node = try await listNodes.clusterNode(cid, in: environment.driver) else {
            throw BlockReadError.notFound(cid)
        }
        return (node, nil)
    }

    private func load(_ cid: CID, from store: ShardStore, lease: ReadLease?, checksPresence: Bool)
        throws -> (
            bytes: ByteBuffer, shard: CID
        )?
    {
        guard let location = try store.locate(cid, for: lease) else { return nil }
        if checksPresence, try store.noteIfMissing(location) {
            return try load(cid, from: store, lease: lease, checksPresence: true)
        }
        guard location.byteCount <= LocatedBlock.byteCountLimit(of: cid) else {
            throw BlockReadError.tooLarge(cid, byteCount: location.byteCount)
        }
        var buffer = ByteBufferAllocator().buffer(capacity: location.byteCount)
        do {
            try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: location.byteCount) {
                space in
                let block = UnsafeMutableRawBufferPointer(rebasing: space[..<location.byteCount])
                guard try location.read(cid, into: block) else {
                    throw BlockReadError.corrupt(cid, shard: location.shard)
                }
                return location.byteCount
            }
        } catch {
            if error is BlockReadError || (error as? PosixIO.IOError)?.isDamage == true {
                store.noteDamage(at: location)
            }
            throw error
        }
        return (buffer, location.shard)
    }
}
