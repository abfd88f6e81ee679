import AsyncSupport
import Importer
import Multiformats
import Pinset
import ShardPlanner
import Spill

/// Relates the files of a pinned root to shards and peers.
package struct FileSurvey: Sendable {
    /// The part of a file or subtree that one shard holds.
    package struct Share: Sendable {
        package let shard: CID
        /// The shard's position in the root's layout.
        package var number = 0
        package var blockCount = 0
        package var byteCount = 0
        package var peers: [PeerID] = []
        package var isAvailable = false
    }

    package struct Placement: Sendable {
        package let kind: PathKind
        package let fileCount: Int
        /// `false` if some blocks could not be located.
        package let isComplete: Bool
        package let shares: [Share]
    }

    package struct UnavailablePath: Sendable {
        package let path: [UInt8]
        package let cid: CID
        package let kind: PathKind
        package let shards: [CID]
    }

    /// Shards examined in one read of the state.
    private static let sliceCount = 2048
    private static let probeTimeout = Duration.seconds(3)

    private let reader: BlockReader
    private let pin: RootRecord

    package init(_ pin: RootRecord, reader: BlockReader) {
        self.pin = pin
        self.reader = reader
    }

    private var environment: ReadEnvironment { reader.environment }

    /// The shards that hold the distinct blocks below `cid`.
    package func placement(of cid: CID) async throws -> Placement {
        let seen = SpillTable(
            scratch: environment.storage.scratch, seed: UInt64.random(in: 0...UInt64.max))
        var shares: [CID: Share] = [:]
        var isComplete = true
        let walk = SkeletonWalk(try await openIndex(), shards: reader.shards) { block in
            guard try seen.insertIfAbsent(SpillKey(block.entry.key), 0) == nil else { return false }
            let shard = block.location.shard
            shares[shard, default: Share(shard: shard)].blockCount += 1
            shares[shard]?.byteCount += block.location.byteCount
            return false
        } report: { _, _, _, _ in
            isComplete = false
        }
        let summary = try await walk.run(cid, at: TreePath([]))
        return Placement(
            kind: summary.kind, fileCount: summary.fileCount, isComplete: isComplete,
            shares: try await addingHolders(to: Array(shares.values)))
    }

    /// Reports the paths below `cid` that are unreadable now, or would be without some peers.
    ///
    /// A corrupt file counts as entirely unreadable.
    package func forEachUnavailable(
        below cid: CID, at path: TreePath, without peers: Set<PeerID>,
        _ body: @escaping (UnavailablePath) async throws -> Void
    ) async throws {
        let offline = try await unreachablePeers().union(peers)
        let lost = try await unreadableShards(of: pin.upload, offline: offline)
        if lost.isEmpty { return }
        for layout in pin.retained {
            if try await unreadableShards(of: layout.upload, offline: offline).isEmpty { return }
        }
        let index = try await openIndex()
        index.avoid(lost.keys)
        var skeletons: Set<UploadID> = []
        for layer in index.layers {
            guard let upload = layer.storedUpload,
                try await unreadableShards(of: upload, offline: offline).isEmpty
            else { continue }
            skeletons.insert(layer.layer.id)
        }
        let walk = SkeletonWalk(index, shards: reader.shards) { block in
            guard let sources = lost[block.location.shard],
                !(block.entry.hasNode && skeletons.contains(block.layer))
            else { return false }
            // A coded shard with too few fragments still yields the blocks in its data fragments.
            let route = sources.route(
                under: .init(unreachable: offline, excluded: sources.corruptFiles))
            return route?.parts(of: block.location.range) == nil
        } report: { path, cid, kind, damage in
            try await body(
                UnavailablePath(
                    path: path.bytes, cid: cid, kind: kind, shards: damage.shards.sorted()))
        }
        _ = try await walk.run(cid, at: path)
    }

    private func openIndex() async throws -> IndexHandle {
        let index = try await reader.indexes.derived(root: pin.root, layout: pin.upload)
        index.avoid(try await environment.driver.read { $0.unusableShards(ofLayout: pin.upload) })
        // Replaces an unreadable index by a derived one.
        _ = try await index.locate([pin.root])
        return index
    }

    private func addingHolders(to shares: [Share]) async throws -> [Share] {
        var described: [Share] = []
        for start in stride(from: 0, to: shares.count, by: Self.sliceCount) {
            described += try await environment.driver.read { state -> [Share] in
                let offline = environment.downPeers(in: state)
                let number = numbering(in: state)
                return shares[start...].prefix(Self.sliceCount).map { share in
                    guard let record = state.shard(share.shard) else { return share }
                    var share = share
                    share.number = number(record) ?? 0
                    share.peers = ShardSources(record, in: state, localPeer: environment.peer).peers
                        .sorted()
                    share.isAvailable = state.strength(of: record, offline: offline) > 0
                    return share
                }
            }
        }
        return described.sorted { $0.number < $1.number }
    }

    /// Finds the position of a shard in the layout.
    private func numbering(in state: PinsetState) -> (ShardRecord) -> Int? {
        var (starts, count) = ([UploadID: Int](), 0)
        for layer in state.layers(of: pin.upload) {
            starts[layer] = count
            count += state.layer(layer)?.shardCount ?? 0
        }
        guard count != pin.shardCount else {
            return {
                $0.uses.lazy.compactMap { use in starts[use.upload].map { $0 + use.number } }.first
            }
        }
        // Some layers share a shard, which the layout lists only once.
        let numbers = Dictionary(
            zip(state.shardCIDs(ofUpload: pin.upload), 0...), uniquingKeysWith: min)
        return { numbers[$0.description.cid] }
    }

    private func unreadableShards(of upload: UploadID, offline: Set<PeerID>) async throws -> [CID:
        ShardSources]
    {
        let unusable = Array(
            try await environment.driver.read {
                $0.unusableShards(ofLayout: upload, offline: offline)
            })
        var unreadable: [CID: ShardSources] = [:]
        for start in stride(from: 0, to: unusable.count, by: Self.sliceCount) {
            let found = try await environment.driver.read { state in
                unusable[start...].prefix(Self.sliceCount).compactMap { state.shard($0) }
                    .filter { state.strength(of: $0, offline: offline) <= 0 }
                    .map { ShardSources($0, in: state, localPeer: environment.peer) }
            }
            for sources in found { unreadable[sources.description.cid] = sources }
        }
        return unreadable
    }

    /// Probes the peers, because the state lists a failed one as up until its lease expires.
    private func unreachablePeers() async throws -> Set<PeerID> {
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
