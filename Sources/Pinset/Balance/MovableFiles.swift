import Multiformats
import ShardPlanner

/// The files of one placement group on one holder, which a rebalance may move to the same targets.
struct MovableFiles {
    struct File {
        let cid: CID
        let byteCount: Int

        /// The larger file comes first. Every peer must derive the same order.
        static func precedes(_ left: File, _ right: File) -> Bool {
            (right.byteCount, left.cid) < (left.byteCount, right.cid)
        }
    }

    /// How many files of a shard share the zone, the host and the peer of a site.
    struct Position: Hashable {
        let zone: String?
        let filesOnHost: Int
        let filesOnPeer: Int
    }

    /// What the placement rule considers, apart from the target and the identity of the hosts.
    struct Arrangement: Hashable {
        let source: Position
        let scheme: ErasureScheme?
        let redundancy: Redundancy
        let demands: [PlacementDemand]
        /// By zone, the sorted numbers of files on its hosts.
        let fileCounts: [String?: [Int]]
        /// Set if the identity of the holders matters, so that no other group is comparable.
        let group: PlacementIndex.GroupID?
    }

    /// The largest first; never empty.
    let files: [File]
    let arrangement: Arrangement
    private let sites: [Site]
    private let holders: Set<PeerID>
    private let allowedHolders: Set<PeerID>?
    private let siblingDomains: Set<Machine>

    /// `nil` unless the shards are settled.
    init?(on source: Site, in group: PlacementGroup, shardLimit: Int, of state: PinsetState) {
        let placement = group.placement
        guard state.isSettled(placement) else { return nil }
        var files: [File] = []
        state.forEachFile(on: source.peer, in: group, shardLimit: shardLimit) { cid in
            guard let byteCount = state.shards[cid]?.description.fileByteCount else { return }
            files.append(File(cid: cid, byteCount: byteCount))
        }
        guard !files.isEmpty else { return nil }

        let scheme = placement.redundancy.scheme
        let sites = placement.holders.compactMap { state.peers[$0]?.site }
        let siblings = scheme == nil ? [] : sites.filter { $0 != source }
        let isUnique = placement.demands.contains { !$0.allowed.isEmpty }
        let fileCounts = Dictionary(grouping: sites, by: \.zone).mapValues { inZone in
            Dictionary(grouping: inZone, by: \.machine).values.map(\.count).sorted()
        }
        self.files = files.sorted(by: File.precedes)
        self.sites = sites
        allowedHolders = placement.demands.allowedPeers.map(state.withDisks)
        holders = Set(placement.holders)
        siblingDomains = Set(siblings.map(state.failureDomain.domain))
        arrangement = Arrangement(
            source: Self.position(of: source, among: sites), scheme: scheme,
            redundancy: placement.redundancy, demands: placement.demands, fileCounts: fileCounts,
            group: isUnique ? group.id : nil)
    }

    /// Whether a holder is allowed, and has no file that excludes these.
    func canBeStored(on target: PeerID, in domain: Machine) -> Bool {
        !holders.contains(target) && !siblingDomains.contains(domain)
            && allowedHolders?.contains(target) != false
    }

    func position(of site: Site) -> Position { Self.position(of: site, among: sites) }

    private static func position(of site: Site, among sites: [Site]) -> Position {
        let machine = site.machine
        return Position(
            zone: site.zone, filesOnHost: sites.count { $0.machine == machine },
            filesOnPeer: sites.count { $0.owner == site.owner })
    }
}
