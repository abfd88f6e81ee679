import Multiformats
import ShardPlanner

/// The disks and what they store, for estimates that run without holding the state.
package struct CapacityOutlook: Sendable {
    /// Shards that have the same holders, and that may be stored anywhere.
    struct Group {
        let redundancy: Redundancy
        let holders: [PeerID]
        /// Before their redundancy.
        let byteCount: Int

        var byteCountPerHolder: Int { byteCount / (redundancy.scheme?.dataCount ?? 1) }
    }

    package internal(set) var disks: [PeerCapacity]
    package private(set) var failureDomain: FailureDomain
    package let ranking: Ranking
    /// Whether any peer has more than its data directory.
    package private(set) var hasDisks: Bool
    /// Whether `settle` and `rebalanced` know what the disks store.
    package let hasData: Bool
    /// Whether automatic redundancy is active.
    let choosesRedundancy: Bool
    /// Of peers and disks.
    package private(set) var names: [PeerID: String] = [:]
    /// The files that each holder can still create, as far as that is known.
    package var freeInodeCounts: [PeerID: Int] = [:]
    /// The peer that would receive the uploads, if its data directory has no space for a spool.
    package var peerWithoutSpool: PeerID?
    /// What `settle` has assumed.
    package internal(set) var moves = Moves()

    /// Emptied by `settle`.
    var groups: [Group] = []
    /// The bytes of all groups, before their redundancy.
    var movable: [Redundancy: Int] = [:]
    /// What their files take on each disk.
    var movableOnDisk: [PeerID: Int] = [:]
    /// The holders that are draining, or that a plan removes.
    var leaving: Set<PeerID>
    /// The holders that a plan removes.
    private(set) var removed: Set<PeerID> = []
    /// The disks that have failed on a running server. Their drain is a repair.
    let failed: Set<PeerID>
    /// The failed disks whose successors are in use.
    let replaced: Set<PeerID>
    /// The files on removed disks that belong to no group.
    var displacedByteCount = 0

    /// - Parameter withData: Reads all placements.
    package init(_ state: PinsetState, withData: Bool = false) {
        disks = state.capacities
        failureDomain = state.failureDomain
        ranking = state.ranking
        hasDisks = state.hasDisks
        hasData = withData
        choosesRedundancy = state.choosesRedundancy
        leaving = Set(state.drainingHolders)
        failed = Set(
            state.holders.filter { !$0.isUp && state.peers[$0.owner]?.isUp == true }.map(\.peer))
        replaced = Set(state.holders.filter(\.isReplaced).map(\.peer))
        for record in state.members + state.holders {
            names[record.peer] = record.name.isEmpty ? record.peer.description : record.name
        }
        guard withData else { return }
        let placed = state.placements.groups {
            $0.kind != .fragment && $0.isPinned && !$0.redundancy.isEverywhere
                && $0.demands.allSatisfy(\.allowed.isEmpty) && $0.hasOnlyItsForm
        }
        for found in placed {
            let group = Group(
                redundancy: found.placement.redundancy, holders: found.placement.holders,
                byteCount: max(0, found.total.fileByteCount))
            groups.append(group)
            movable[group.redundancy, default: 0].addClamping(group.byteCount)
            for holder in group.holders {
                movableOnDisk[holder, default: 0].addClamping(group.byteCountPerHolder)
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

    /// Marks disks for `settle` to drain and remove.
    package mutating func remove(_ ids: Set<PeerID>) {
        for (index, disk) in disks.enumerated() where ids.contains(disk.peer) {
            disks[index].state = .draining
            removed.insert(disk.peer)
            guard leaving.insert(disk.peer).inserted else { continue }
            displacedByteCount.addClamping(
                max(0, disk.usedByteCount - movableOnDisk[disk.peer, default: 0]))
        }
    }

    /// The same disks without the most recent failure, without the two most recent ones, and so on.
    package func undoingFailures(of disks: [PeerCapacity]) -> [[PeerCapacity]] {
        var failures: [UInt64: [Int]] = [:]
        for (index, disk) in disks.enumerated() where !replaced.contains(disk.peer) {
            if case .down(let since) = disk.state { failures[since, default: []].append(index) }
        }
        var restored = disks
        return failures.sorted { $0.key > $1.key }.map { failure in
            for index in failure.value { restored[index].state = .up }
            return restored
        }
    }

    /// Whether some working holders are so much fuller than others that a rebalance may move files.
    package static func isUneven(_ holders: [PeerRecord]) -> Bool {
        let fills = holders.filter { $0.isReliable && $0.capacityByteCount > 0 }.map(\.fill)
        return (fills.max() ?? 0) - (fills.min() ?? 0) > PinsetState.balanceTolerance
    }

    /// The disks after a rebalance, each as full as that may leave it.
    ///
    /// - Returns: `nil` if the stored data does not fit on them.
    package func rebalanced() -> [PeerCapacity]? {
        let placed = place(movable, on: disks(without: movableOnDisk))
        guard placed.fits else { return nil }
        var result = placed.disks
        // A rebalance stops when the disks are nearly as full as each other.
        for (index, disk) in disks.enumerated()
        where result[index].usedByteCount < disk.usedByteCount {
            let margin = Int(PinsetState.balanceTolerance * Double(disk.capacityByteCount))
            result[index].usedByteCount = min(
                disk.usedByteCount, result[index].usedByteCount + margin)
        }
        return result
    }

    func disks(without byteCounts: [PeerID: Int]) -> [PeerCapacity] {
        disks.map { disk in
            var emptied = disk
            emptied.usedByteCount -= min(disk.usedByteCount, byteCounts[disk.peer, default: 0])
            return emptied
        }
    }

    func demand(for redundancy: Redundancy) -> UsableCapacity.Demand {
        let policy = AllocationPolicy.replicas(upTo: 1, on: []).with(redundancy, on: [])
        // Small shards leave no remainders, which would look like freed space.
        return .init(policy, shardByteCount: 4096, in: failureDomain, by: ranking)
    }

    /// Stores as much of the shards as fits.
    ///
    /// - Returns: Also the bytes that do not get the best protection.
    func place(_ shards: [Redundancy: Int], on disks: [PeerCapacity]) -> (
        disks: [PeerCapacity], fits: Bool, weakerByteCount: Int
    ) {
        var result = (disks: disks, fits: true, weakerByteCount: 0)
        // The widest forms have the least choice.
        for (redundancy, byteCount) in shards.sorted(by: {
            ($0.key.targetFileCount, $0.value) > ($1.key.targetFileCount, $1.value)
        }) {
            let placed = UsableCapacity(
                for: demand(for: redundancy), on: result.disks, upTo: byteCount)
            // The estimate allows for framing, which these sizes include already.
            let enough = byteCount - byteCount / 256 - 4096
            if placed.tiers.reduce(0, { $0 + $1.byteCount }) < enough { result.fits = false }
            result.weakerByteCount.addClamping(max(0, enough - placed.protectedByteCount))
            result.disks = placed.filledDisks
        }
        return result
    }
}

extension Placement {
    /// Whether the shard is stored, and is not being converted between replicas and fragments.
    fileprivate var hasOnlyItsForm: Bool {
        guard let scheme = redundancy.scheme else { return codings.isEmpty && !replicas.isEmpty }
        return replicas.isEmpty && codings.map(\.scheme) == [scheme]
    }
}
