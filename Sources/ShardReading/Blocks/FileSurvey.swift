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
        /// The holders that are not data directories.
        package var disks: [PeerID] = []
        package var isAvailable = false
    }

    package struct Placement: Sendable {
        package let kind: PathKind
        package let fileCount: Int
        /// `false` if some blocks could not be located.
        package let isComplete: Bool
        package let shares: [Share]
    }

    /// Shards examined in one read of the state.
    private static let sliceCount = 2048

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
            guard try seen.insertIfAbsent(SpillKey(block.entry.key), 0) == nil else {
                return .readable
            }
            let shard = block.location.shard
            shares[shard, default: Share(shard: shard)].blockCount += 1
            shares[shard]?.byteCount += block.location.byteCount
            return .readable
        } report: { _, _, _, _ in
            isComplete = false
        }
        walk.reportsEveryPath = false
        let summary = try await walk.run(cid, at: TreePath([]))
        return Placement(
            kind: summary.kind, fileCount: summary.fileCount, isComplete: isComplete,
            shares: try await addingHolders(to: Array(shares.values)))
    }

    /// Reports the paths below `cid` that are unreadable now, or would be without some peers.
    package func forEachUnavailable(
        below cid: CID, at path: TreePath, without peers: Set<PeerID>,
        reporting report: Outage.Report
    ) async throws {
        let outage = try await Outage(reader, without: peers)
        for layout in pin.retained {
            if try await outage.unreadableShards(of: [layout.upload]).isEmpty { return }
        }
        let losses = try await outage.losses(in: [pin.upload], opening: openIndex)
        try await losses?.walk(reporting: report)(cid, path)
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
                    let holders = ShardSources(record, in: state, localPeer: environment.peer).peers
                    share.peers = Set(holders.map(state.owner)).sorted()
                    share.disks = holders.filter { state.owner(of: $0) != $0 }.sorted()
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
}
