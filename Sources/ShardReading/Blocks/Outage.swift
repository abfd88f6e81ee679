import AsyncSupport
import Importer
import Multiformats
import Pinset
import ShardPlanner

/// Finds what cannot be read now, or could not be read without some peers.
///
/// A corrupt file counts as entirely unreadable.
package struct Outage: Sendable {
    package struct UnavailablePath: Sendable {
        package let path: [UInt8]
        package let cid: CID
        package let kind: PathKind
        package let shards: [CID]
    }

    package typealias Report = (UnavailablePath) async throws -> Void

    /// The unreadable blocks of some layouts.
    package struct Losses: Sendable {
        fileprivate let outage: Outage
        fileprivate let shards: [CID: ShardSources]
        fileprivate let index: IndexHandle
        /// The layers whose index can still supply their nodes.
        fileprivate let skeletons: Set<UploadID>

        /// A function that reports the unreadable paths below a CID. Its calls share their work.
        package func walk(reporting body: @escaping Report) -> (CID, TreePath) async throws -> Void
        {
            let walk = SkeletonWalk(index, shards: outage.reader.shards, visit: isLost) {
                path, cid, kind, damage in
                try await body(
                    UnavailablePath(
                        path: path.bytes, cid: cid, kind: kind, shards: damage.shards.sorted()))
            }
            return { _ = try await walk.run($0, at: $1) }
        }

        /// The root directory, if it needs this block and the block is unreadable.
        package func unavailableRoot(needing cid: CID) async throws -> UnavailablePath? {
            let block = try await index.locate([cid])[0]
            guard block.map(isLost) ?? true else { return nil }
            return UnavailablePath(
                path: [], cid: cid, kind: .directory,
                shards: block.map { [$0.location.shard] } ?? [])
        }

        private func isLost(_ block: IndexedBlock) -> Bool {
            guard let sources = shards[block.location.shard],
                !(block.entry.hasNode && skeletons.contains(block.layer))
            else { return false }
            return !outage.yields(block.location, from: sources)
        }
    }

    /// Shards examined in one read of the state.
    private static let sliceCount = 2048
    private static let probeTimeout = Duration.seconds(3)

    private let reader: BlockReader
    private let offline: Set<PeerID>

    /// - Parameter peers: Peers or disks that are assumed to have failed, in addition to those that are unreachable.
    package init(_ reader: BlockReader, without peers: Set<PeerID>) async throws {
        self.reader = reader
        let environment = reader.environment
        let failed = try await Self.unreachablePeers(in: environment).union(peers)
        offline = try await environment.driver.read {
            $0.withDisks(failed).union(environment.downPeers(in: $0))
        }
    }

    /// `nil` if all shards of these writes are readable.
    package func losses(in writes: [DraftWrite]) async throws -> Losses? {
        guard let last = writes.last else { return nil }
        return try await losses(in: writes.map(\.id)) {
            try await reader.environment.driver.read { state in
                reader.indexes.open(
                    last.run, layers: state.indexedLayers(writes.flatMap(\.layers)), for: .read,
                    in: state)
            }
        }
    }

    /// A test for the blocks that the unreadable shards of a layout still yield.
    package func remnants(in layout: UploadID) async throws -> (LocatedBlock) -> Bool {
        let shards = try await unreadableShards(of: [layout])
        return { block in shards[block.shard].map { yields(block, from: $0) } ?? false }
    }

    /// A coded shard with too few fragments still yields the blocks in its data fragments.
    private func yields(_ block: LocatedBlock, from sources: ShardSources) -> Bool {
        sources.route(under: .init(unreachable: offline, excluded: sources.corruptFiles))?
            .parts(of: block.range) != nil
    }

    func losses(in layouts: [UploadID], opening open: () async throws -> IndexHandle) async throws
        -> Losses?
    {
        let shards = try await unreadableShards(of: layouts)
        if shards.isEmpty { return nil }
        let index = try await open()
        index.avoid(shards.keys)
        var skeletons: Set<UploadID> = []
        for layer in index.layers {
            guard let upload = layer.storedUpload, try await unreadableShards(of: [upload]).isEmpty
            else { continue }
            skeletons.insert(layer.layer.id)
        }
        return Losses(outage: self, shards: shards, index: index, skeletons: skeletons)
    }

    func unreadableShards(of layouts: [UploadID]) async throws -> [CID: ShardSources] {
        let environment = reader.environment
        var unreadable: [CID: ShardSources] = [:]
        for layout in layouts {
            let unusable = Array(
                try await environment.driver.read {
                    $0.unusableShards(ofLayout: layout, offline: offline)
                })
            for start in stride(from: 0, to: unusable.count, by: Self.sliceCount) {
                let found = try await environment.driver.read { state in
                    unusable[start...].prefix(Self.sliceCount).compactMap { state.shard($0) }
                        .filter { state.strength(of: $0, offline: offline) <= 0 }
                        .map { ShardSources($0, in: state, localPeer: environment.peer) }
                }
                for sources in found { unreadable[sources.description.cid] = sources }
            }
        }
        return unreadable
    }

    /// Probes the peers, because the state lists a failed one as up until its lease expires.
    private static func unreachablePeers(in environment: ReadEnvironment) async throws -> Set<
        PeerID
    > {
        guard let network = environment.network else { return [] }
        let members = try await environment.driver.read { $0.members }
        return await withTaskGroup(of: PeerID?.self) { group in
            for member in members where member.peer != environment.peer {
                group.addTask {
                    if environment.isDown(member) { return member.peer }
                    // A peer that fails this request fails reads too, whatever the cause.
                    let response = try? await withTimeout(Self.probeTimeout) {
                        try await network.read(
                            PeerReadRequest.ranges([]).encoded, limit: 64, from: member)
                    }
                    return response == nil ? member.peer : nil
                }
            }
            var unreachable: Set<PeerID> = []
            for await case let peer? in group { unreachable.insert(peer) }
            return unreachable
        }
    }
}
