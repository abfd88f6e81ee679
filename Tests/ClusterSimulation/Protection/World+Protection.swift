import Multiformats
import Pinset
import ShardPlanner

/// Checks that healthy means protected. It tries every placement, and shares no code with the rule.
extension World {
    struct Location: Hashable {
        let host: String?
        let zone: String?

        init(_ holder: PeerRecord) { (host, zone) = (holder.host, holder.zone) }
    }

    struct SpreadProblem: Hashable {
        let fileCount: Int
        let dataCount: Int
        /// The most files that each host can take.
        let limits: [Location: Int]
    }

    func checkHealthyRootsAreProtected() {
        for root in truth.allRoots where truth.health(ofRoot: root.root) == .healthy {
            for problem in findUnprotectedShards(of: root) {
                report("root \(root.root) is healthy, but \(problem)")
            }
        }
    }

    func findUnprotectedShards(of root: RootRecord) -> [String] {
        policies(of: root).flatMap { findUnprotectedShards(of: root, for: $0) }
    }

    private func findUnprotectedShards(of root: RootRecord, for policy: AllocationPolicy)
        -> [String]
    {
        truth.shards(ofUpload: root.upload).compactMap { shard in
            // Only the wanted form is repaired, and it needs enough hosts.
            guard hasOnlyWantedForm(shard), let stored = forms(of: shard).last else { return nil }
            let form = stored.keeping { $0.status == .up }
            let holders = form.files.filter { !$0.isEmpty }
            let dataCount = form.dataCount
            let allowed = allowedHolders(by: policy)
            let inside = holders.joined().filter { isAllowed($0, by: policy) }
            let count =
                dataCount == 1 ? min(inside.count, policy.replicationMax) : holders.count
            let name = "shard \(shard.description.cid)"
            if dataCount == 1, inside.count < min(policy.replicationMin, allowed.count) {
                return "\(name) has \(inside.count) replicas within its allocations"
            }
            let actual = Survival([form])
            let better = possibleSurvivals(of: count, among: allowed, dataCount: dataCount).first {
                $0.hosts >= actual.hosts && $0.zones >= actual.zones
                    && $0.hosts + $0.zones > actual.hosts + actual.zones
            }
            return better.map { "\(name) survives \(actual), and could survive \($0)" }
        }
    }

    /// The intact files that the state lists: the replicas, and then each code.
    func forms(of shard: ShardRecord) -> [Survival.Form] {
        func holders(of file: ShardRecord) -> [PeerRecord] {
            file.copies.filter(\.isGood).compactMap { truth.peer($0.peer) }
        }
        return [Survival.Form(files: [holders(of: shard)], dataCount: 1)]
            + shard.codings.map {
                Survival.Form(
                    files: truth.fragments(of: $0).map(holders), dataCount: $0.scheme.dataCount)
            }
    }

    func allowedHolders(by policy: AllocationPolicy) -> [PeerRecord] {
        truth.holders.filter { !$0.isDraining && isAllowed($0, by: policy) }
    }

    private func isAllowed(_ holder: PeerRecord, by policy: AllocationPolicy) -> Bool {
        policy.userAllocations.isEmpty
            || policy.userAllocations.contains { $0 == holder.peer || $0 == holder.owner }
    }

    /// Whether some holder may lack the space for a rewrite.
    var isFull: Bool {
        truth.holders.contains { $0.freeByteCount < 4 * Dataset.shardLimitByteCount }
    }

    var promisesProtectionByFile: Bool {
        truth.clusterVersion >= 10 || mistake == .mergesWithoutGuard && truth.clusterVersion == 9
    }

    /// What a form survives in its best placement on the members.
    func best(of redundancy: Redundancy, under policy: AllocationPolicy) -> Survival {
        let members = allowedHolders(by: policy)
        let dataCount = redundancy.scheme?.dataCount ?? 1
        let count =
            redundancy.isEverywhere
            ? Set(members.map(\.owner)).count : min(redundancy.targetFileCount, members.count)
        return possibleSurvivals(of: count, among: members, dataCount: dataCount).first
            ?? Survival([])
    }

    /// What each placement survives, by descending hosts and then zones.
    func possibleSurvivals(of count: Int, among holders: [PeerRecord], dataCount: Int) -> [Survival]
    {
        // In the failure domain `host`, fragments never move to a host that has another one.
        let sharesHosts = dataCount == 1 || truth.failureDomain == .disk
        let places = Dictionary(grouping: holders, by: Location.init)
            .mapValues { sharesHosts ? $0 : [$0[0]] }
        let problem = SpreadProblem(
            fileCount: count, dataCount: dataCount, limits: places.mapValues(\.count))
        if let known = survivals[problem] { return known }
        var placements: [[PeerRecord]] = [[]]
        for disks in places.values {
            placements = placements.flatMap { chosen in
                (0...min(disks.count, count - chosen.count)).map { chosen + disks.prefix($0) }
            }
        }
        let found = placements.filter { $0.count == count }.map { chosen in
            let files = dataCount == 1 ? [chosen] : chosen.map { [$0] }
            return Survival([Survival.Form(files: files, dataCount: dataCount)])
        }
        let sorted = Set(found).sorted { ($0.hosts, $0.zones) > ($1.hosts, $1.zones) }
        survivals[problem] = sorted
        return sorted
    }
}
