import Multiformats
import Pinset
import ShardPlanner

/// Checks that healthy means protected. It tries every placement, and shares no code with the rule.
extension World {
    /// The failures that a placement survives.
    private typealias Tolerance = (hosts: Int, zones: Int)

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
            let allowed = allowedMembers(by: policy)
            let inside = holders.joined().filter { holder in
                policy.userAllocations.isEmpty || policy.userAllocations.contains(holder.peer)
            }
            let count =
                dataCount == 1 ? min(inside.count, policy.replicationMax) : holders.count
            let name = "shard \(shard.description.cid)"
            if dataCount == 1, inside.count < min(policy.replicationMin, allowed.count) {
                return "\(name) has \(inside.count) replicas within its allocations"
            }
            let (actual, possible) = (
                tolerance(of: holders, dataCount: dataCount),
                bestTolerance(of: count, among: allowed, dataCount: dataCount)
            )
            guard actual.hosts < possible.hosts || actual.zones < possible.zones else { return nil }
            return "\(name) survives \(actual) failures, and could survive \(possible)"
        }
    }

    func allowedMembers(by policy: AllocationPolicy) -> [PeerRecord] {
        truth.members.filter {
            !$0.isDraining
                && (policy.userAllocations.isEmpty || policy.userAllocations.contains($0.peer))
        }
    }

    private func bestTolerance(of count: Int, among peers: [PeerRecord], dataCount: Int)
        -> Tolerance
    {
        var best: Tolerance = (-1, -1)
        for mask in 0..<1 << peers.count where mask.nonzeroBitCount == count {
            let chosen = peers.indices.filter { mask >> $0 & 1 == 1 }.map { peers[$0] }
            // Fragments never move to a host that has another one.
            guard dataCount == 1 || Set(chosen.map(\.host)).count == count else { continue }
            let files = dataCount == 1 ? [chosen] : chosen.map { [$0] }
            let found = tolerance(of: files, dataCount: dataCount)
            if found > best { best = found }
        }
        return best
    }

    /// - Parameter files: The holders of each distinct file.
    private func tolerance(of files: [[PeerRecord]], dataCount: Int) -> Tolerance {
        func survivedFailures(of label: (PeerRecord) -> String?) -> Int {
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
