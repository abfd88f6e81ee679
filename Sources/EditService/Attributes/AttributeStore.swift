import ClusterCore
import DatasetEditing
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Reads and writes the attributes and change times of versions (RFC 0033).
package struct AttributeStore: Sendable {
    /// The draft that S3 writes to. Its changes keep their times when they are committed.
    package static let objectDraft = DraftID.objects

    static let attemptLimit = 3

    let peer: CommitEnvironment
    let blocks: BlockReader
    let cache: TreeCache

    /// Calls `body` with the attributes of a version, and again if they are replaced meanwhile.
    ///
    /// - Parameter isCurrent: See `AttributeBasis`.
    package func read<Value>(
        _ claim: Claim, isCurrent: Bool = false, _ body: (any AttributeSource) async throws -> Value
    ) async throws -> Value {
        var attempt = 1
        while true {
            let basis = try await peer.driver.read { state in
                AttributeBasis(state.claim(claim.id) ?? claim, isCurrent: isCurrent, in: state)
            }
            do {
                return try await body(StoredAttributes(basis, in: self))
            } catch  where error.isDamage && attempt < Self.attemptLimit {
                guard try await isOutdated(basis) else { throw error }
                attempt += 1
            }
        }
    }

    /// - Throws: If the tree of the attributes has a shard without an intact file.
    package func checkNotLost(_ attributes: VersionAttributes?, of claim: Claim) async throws {
        guard let id = attributes?.id, attributes?.tree != nil,
            try await peer.driver.read({ !$0.lostShards(ofLayout: id).isEmpty })
        else { return }
        throw LostAttributes(dataset: claim.options.name)
    }

    /// Whether the blocks of some attributes may have been released.
    func isOutdated(_ basis: AttributeBasis) async throws -> Bool {
        // Other peers may have deleted the files before this one has applied the command.
        _ = await peer.driver.catchUp(within: .seconds(2))
        return try await peer.driver.read { state in
            state.claim(basis.claim.id).map {
                AttributeBasis($0, isCurrent: basis.isCurrent, in: state).stacks
            } != basis.stacks
        }
    }

    /// - Parameter latestTime: Defaults to the present, with the tolerance for clocks.
    func tree(_ attributes: VersionAttributes?, of claim: Claim, latestTime: Int64? = nil)
        async throws -> AttributeTree
    {
        var source = Blocks()
        if let id = attributes?.id, let root = attributes?.tree?.root {
            source.content = try await blocks.open(root) { $0.indexedLayers(of: id) }
        }
        var tree = AttributeTree(
            date: claim.createdAt.milliseconds, latestTime: latestTime ?? Self.latestTime,
            reader: TreeReader(source, cache: cache))
        guard let attributes else { return tree }
        if let since = attributes.since { tree.since = since.milliseconds }
        tree.recent = try RecentChanges(decoding: attributes.recent)
        tree.root = attributes.tree?.root
        tree.hasAttributes = attributes.tree?.hasAttributes == true
        return tree
    }

    /// A reader of a version's files and directories.
    ///
    /// - Parameter toleratesDamage: Any failure to read them counts as a loss, even if a peer is
    ///   only down.
    func content(of claim: Claim, toleratesDamage: Bool = false) async throws -> TreeReader {
        let content = try await blocks.open(claim.root) { state in
            state.record(of: claim).map { state.indexedLayers(of: $0.upload) } ?? []
        }
        let hasLostShards = try await peer.driver.read(.committed) { state in
            state.record(of: claim).map { !state.lostShards(ofLayout: $0.upload).isEmpty } == true
        }
        return TreeReader(
            Blocks(content: content, toleratesDamage: toleratesDamage || hasLostShards),
            cache: cache)
    }

    static var latestTime: Int64 { LogTime.wallClock().milliseconds + PathRecord.clockTolerance }

    /// The blocks of a reader, and some that are in memory.
    struct Blocks: BlockSource {
        var content: DatasetReader?
        var memory: [CID: [UInt8]] = [:]
        var toleratesDamage = false

        func block(_ cid: CID) async throws -> [UInt8] {
            if let bytes = memory[cid] { return bytes }
            guard let content else { throw BlockReadError.notFound(cid) }
            return try await content.block(cid).withUnsafeReadableBytes { Array($0) }
        }

        func isLoss(_ error: any Error) -> Bool { toleratesDamage && error.isDamage }

        func leaves(among cids: [CID]) async -> Set<CID> {
            await content?.leaves(among: cids) ?? []
        }
    }
}

extension LogTime {
    package var milliseconds: Int64 { Int64(clamping: millisecondsSinceEpoch) }

    init(clamping milliseconds: Int64) {
        self.init(millisecondsSinceEpoch: UInt64(clamping: milliseconds))
    }
}
