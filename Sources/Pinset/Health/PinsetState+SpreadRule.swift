import Multiformats
import ShardPlanner

/// Explains the spread of one shard. Files on offline holders count.
extension PinsetState {
    package func isMisplaced(_ shard: ShardRecord) -> Bool {
        demands(on: shard).contains { isMisplaced(shard, for: $0, offline: []) }
    }

    /// `at most 2 of the 6 fragments on a server, so that 1 server may fail`.
    package func spreadRule(of file: ShardRecord) -> String? {
        let shard = file.fragmentOf.flatMap { shards[$0.shard] } ?? file
        let allowed = peersAllowed(for: shard)
        var disks = capacities.filter {
            $0.state != .draining && allowed?.contains($0.peer) != false
        }
        for index in disks.indices { disks[index].state = .up }
        let policy = AllocationPolicy.replicas(upTo: 1, on: []).with(shard.redundancy, on: [])
        return UsableCapacity.Demand(policy, shardByteCount: 1, in: failureDomain, by: ranking)
            .rule(on: disks)
    }
}
