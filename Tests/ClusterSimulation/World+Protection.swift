import Multiformats
import Pinset
import ShardPlanner

/// Checks that healthy means protected. It tries every placement, and shares no code with the rule.
extension World {
    /// The failures that a placement survives.
    typealias Tolerance = (hosts: Int, zones: Int)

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
            guard hasOnlyWantedForm(shard) else { return nil }
            let holders = truth.files(of: shard).map { file in
                file.copies.filter(\.isGood).compactMap { truth.peer($0.peer) }
                    .filter { $0.status == .up }
            }.filter { !$0.isEmpty }
            let dataCount = shard.codings.first?.scheme.dataCount ?? 1
            let allowed = allowedHolders(by: policy)
            let inside = holders.joined().filter { isAllowed($0, by: policy) }
            let count =
                dataCount == 1 ? min(inside.count, policy.replicationMax) : holders.count
            let name = "shard \(shard.description.cid)"
            if dataCount == 1, inside.count < min(policy.replicationMin, allowed.count) {
                return "\(name) has \(inside.count) replicas within its allocations"
            }
            let (actual, possible) = (
                tolerance(of: holders.map { $0.map(Location.init) }, dataCount: dataCount),
                bestTolerance(of: count, among: allowed, dataCount: dataCount)
            )
            guard actual.hosts < possible.hosts || actual.zones < possible.zones else { return nil }
            return "\(name) survives \(actual) failures, and could survive \(possible)"
        }
    }

    func allowedHolders(by policy: AllocationPolicy) -> [PeerRecord] {
        truth.holders.filter { !$0.isDraining && isAllowed($0, by: policy) }
    }

    private func isAllowed(_ holder: PeerRecord, by policy: AllocationPolicy) -> Bool {
        policy.userAllocations.isEmpty
            || policy.userAllocations.contains { $0 == holder.peer || $0 == holder.owner }
    }

    private func bestTolerance(of count: Int, among holders: [PeerRecord], dataCount: Int)
        -> Tolerance
    {
        // In the failure domain `host`, fragments never move to a host that has another one.
        let sharesHosts = dataCount == 1 || truth.failureDomain == .disk
        let limits = Dictionary(grouping: holders, by: Location.init)
            .mapValues { sharesHosts ? $0.count : 1 }
        let problem = SpreadProblem(fileCount: count, dataCount: dataCount, limits: limits)
        if let known = bestTolerances[problem] { return known }
        var placements: [[Location]] = [[]]
        for (location, limit) in limits {
            placements = placements.flatMap { chosen in
                (0...min(limit, count - chosen.count)).map {
                    chosen + repeatElement(location, count: $0)
                }
            }
        }
        var best: Tolerance = (-1, -1)
        for chosen in placements where chosen.count == count {
            let files = dataCount == 1 ? [chosen] : chosen.map { [$0] }
            let found = tolerance(of: files, dataCount: dataCount)
            if found > best { best = found }
        }
        bestTolerances[problem] = best
        return best
    }

    /// - Parameter files: The holders of each distinct file.
    private func tolerance(of files: [[Location]], dataCount: Int) -> Tolerance {
        func survivedFailures(of label: (Location) -> String?) -> Int {
            let domains = Array(Set(files.joined().map(label)))
            let masks = files.map { holders in
                holders.reduce(0) { $0 | 1 << (domains.firstIndex(of: label($1)) ?? 0) }
            }
            let fatal = (0..<1 << domains.count).filter { failed in
                masks.count { $0 & ~failed != 0 } < dataCount
            }
            return (fatal.map(\.nonzeroBitCount).min() ?? 0) - 1
        }
        return (survivedFailures(of: \.host), survivedFailures(of: \.zone))
    }
}
