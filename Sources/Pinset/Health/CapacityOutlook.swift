import Multiformats
import ShardPlanner

/// The disks and what they store, for estimates that run without holding the state.
package struct CapacityOutlook: Sendable {
    package private(set) var disks: [PeerCapacity]
    package private(set) var failureDomain: FailureDomain
    package let ranking: Ranking
    /// Whether any peer has more than its data directory.
    package private(set) var hasDisks: Bool
    /// Whether `rebalanced` knows what the disks store.
    package private(set) var hasData: Bool
    /// Of peers and disks.
    package private(set) var names: [PeerID: String] = [:]
    /// The bytes of the shards that a rebalance may put anywhere, before their redundancy.
    private var movable: [Redundancy: Int] = [:]
    /// What their files take on each disk.
    private var movableOnDisk: [PeerID: Int] = [:]
    /// The files on removed disks that a rebalance does not move.
    private var displacedByteCount = 0

    /// - Parameter withData: Reads all placements, which `rebalanced` needs.
    package init(_ state: PinsetState, withData: Bool = false) {
        disks = state.capacities
        failureDomain = state.failureDomain
        ranking = state.ranking
        hasDisks = state.hasDisks
        hasData = withData
        for record in state.members + state.holders {
            names[record.peer] = record.name.isEmpty ? record.peer.description : record.name
        }
        guard withData else { return }
        let groups = state.placements.groups {
            $0.kind != .fragment && $0.isPinned && !$0.redundancy.isEverywhere
                && $0.demands.allSatisfy(\.allowed.isEmpty)
        }
        for group in groups {
            let (placement, byteCount) = (group.placement, max(0, group.total.fileByteCount))
            guard placement.files.count == placement.redundancy.targetFileCount else { continue }
            movable[placement.redundancy, default: 0].addClamping(byteCount)
            for holder in placement.holders {
                movableOnDisk[holder, default: 0].addClamping(
                    byteCount / (placement.redundancy.scheme?.dataCount ?? 1))
            }
        }
    }

    /// The positions of each server's disks. A server with one peer has the name of that peer.
    package var servers: [(name: String, disks: [Int])] {
        let all = Dictionary(grouping: disks.indices) { disks[$0].machine }.values.map {
            own -> (name: String, disks: [Int]) in
            let first = disks[own[0]]
            let hasOnePeer = own.allSatisfy { disks[$0].owner == first.owner }
            return ((hasOnePeer ? names[first.owner] : first.host) ?? "", own)
        }
        return all.sorted { ($0.name, $0.disks[0]) < ($1.name, $1.disks[0]) }
    }

    package mutating func add(_ disk: PeerCapacity, to server: String) {
        // A single daemon without disks has no domain yet, and would get this one with them.
        if !hasDisks, disks.count == 1 { failureDomain = .disk }
        if disks.contains(where: { $0.owner == disk.owner }) { hasDisks = true }
        disks.append(disk)
        names[disk.owner] = names[disk.owner] ?? server
        names[disk.peer] = names[disk.peer] ?? "a new disk of \(server)"
    }

    /// Assumes that a drain has moved the data of the removed disks.
    ///
    /// - Returns: Whether that data fits on the others.
    package mutating func settle() -> Bool {
        guard let settled = rebalanced() else { return false }
        disks = settled
        hasData = false
        return true
    }

    /// Only `rebalanced` finds new places for the data of these disks.
    package mutating func remove(_ ids: Set<PeerID>) {
        for disk in disks where ids.contains(disk.peer) {
            displacedByteCount.addClamping(
                max(0, disk.usedByteCount - movableOnDisk[disk.peer, default: 0]))
        }
        disks.removeAll { ids.contains($0.peer) }
    }

    /// The disks after a rebalance, each as full as that may leave it.
    ///
    /// - Returns: `nil` if the stored data does not fit on them.
    package func rebalanced() -> [PeerCapacity]? {
        var result = disks
        for index in result.indices {
            result[index].usedByteCount -= min(
                disks[index].usedByteCount, movableOnDisk[disks[index].peer, default: 0])
        }
        var stored = movable
        stored[.replicas(min: 1, max: 1), default: 0].addClamping(displacedByteCount)
        // The widest forms have the least choice.
        for (redundancy, byteCount) in stored.sorted(by: {
            ($0.key.targetFileCount, $0.value) > ($1.key.targetFileCount, $1.value)
        }) {
            let policy = AllocationPolicy.replicas(upTo: 1, on: []).with(redundancy, on: [])
            // Small shards leave no remainders, which would look like freed space.
            let placed = UsableCapacity(
                for: .init(policy, shardByteCount: 4096, in: failureDomain, by: ranking),
                on: result,
                upTo: byteCount)
            guard placed.tiers.reduce(0, { $0 + $1.byteCount }) >= byteCount - byteCount / 100 - 1
            else { return nil }
            result = placed.filledDisks
        }
        // A rebalance stops when the disks are nearly as full as each other.
        for (index, disk) in disks.enumerated()
        where result[index].usedByteCount < disk.usedByteCount {
            let margin = Int(PinsetState.balanceTolerance * Double(disk.capacityByteCount))
            result[index].usedByteCount = min(
                disk.usedByteCount, result[index].usedByteCount + margin)
        }
        return result
    }
}
