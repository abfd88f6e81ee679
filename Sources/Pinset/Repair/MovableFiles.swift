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

    /// `nil` if the files are for repair: they lack replicas, or have too many.
    init?(on source: Site, in group: PlacementGroup, shardLimit: Int, of state: PinsetState) {
        var files: [File] = []
        state.forEachFile(on: source.peer, in: group, shardLimit: shardLimit) { cid in
            guard let byteCount = state.shards[cid]?.description.fileByteCount else { return }
            files.append(File(cid: cid, byteCount: byteCount))
        }
        files.sort(by: File.precedes)
        guard let first = files.first, let sample = state.shards[first.cid] else { return nil }
        let goodHolders = state.goodHolders(of: sample)
        guard goodHolders.count == sample.replicationMax, goodHolders.contains(source.peer)
        else { return nil }

        let counted = state.rule(for: sample, counting: \.isReliable).files
        let scheme = sample.fragmentOf?.scheme
        let sites = counted.map(\.site)
        let allowedHolders = state.peersAllowed(for: sample)
        let demands = state.demands(on: sample)
        let hasSurplus = scheme != nil && Set(counted.map(\.number)).count < counted.count
        let isUnique = hasSurplus || demands.contains { !$0.allowed.isEmpty }
        let fileCounts = Dictionary(grouping: sites, by: \.zone).mapValues { inZone in
            Dictionary(grouping: inZone, by: \.machine).values.map(\.count).sorted()
        }
        self.files = files
        self.sites = sites
        self.allowedHolders = allowedHolders
        holders = Set(sample.copies.map(\.peer))
        siblingDomains = state.siblingDomains(of: sample)
        arrangement = Arrangement(
            source: Self.position(of: source, among: sites), scheme: scheme,
            redundancy: sample.redundancy, demands: demands, fileCounts: fileCounts,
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
