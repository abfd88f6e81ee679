import IngestAPI
import Multiformats
import Pinset

extension GlobalPinInfo {
    /// Describes a pin's health and its status on each member, in ipfs-cluster's terms.
    init(_ pin: PinRecord, in state: PinsetState, offline: Set<PeerID>) {
        let shards: [ShardRecord] =
            switch pin.type {
            case .shard: state.shard(pin.cid).map { [$0] } ?? []
            case .meta, .pin: state.allShards(ofRoot: pin.root) ?? []
            // Every peer derives the cluster DAG from its state.
            case .clusterDAG: []
            }
        let replicas = state.root(pin.root).map(state.replicaRange) ?? 1...1
        let census = ShardCensus(shards, replicas: replicas, offline: offline)
        var (held, corrupt): ([PeerID: Int], [PeerID: Int]) = ([:], [:])
        for copy in shards.lazy.flatMap(\.copies) {
            held[copy.peer, default: 0] += 1
            if !copy.isGood { corrupt[copy.peer, default: 0] += 1 }
        }

        func status(on peer: PeerID) -> (PinState, String) {
            if offline.contains(peer) {
                guard let count = held[peer] else { return (.remote, "") }
                return (.clusterError, "the peer is offline; it holds \(count.counting("shard"))")
            }
            if let count = corrupt[peer] {
                return (.pinError, count.counting("corrupt or missing replica"))
            }
            if census.unreadable > 0 {
                let total = census.total.counting("shard")
                return (.pinError, "\(census.unreadable) of \(total) cannot be read")
            }
            if pin.type == .shard, held[peer] == nil { return (.remote, "") }
            return (pin.type == .meta ? .sharded : .pinned, "")
        }

        let created = WallTime(milliseconds: pin.timestamp.millisecondsSinceEpoch)
        var peerMap: [String: PeerState] = [:]
        for member in state.members {
            let (pinState, error) = status(on: member.peer)
            // An error whose start is not recorded carries the time of its observation.
            var since = error.isEmpty ? created : WallTime.now
            if pinState == .clusterError, case .down(let time) = member.status {
                since = WallTime(milliseconds: time.millisecondsSinceEpoch)
            }
            peerMap[member.peer.description] = PeerState(
                peername: member.name, status: pinState, timestamp: since, error: error)
        }
        self.init(
            cid: pin.cid.description, name: pin.name,
            allocations: pin.allocations.map(\.description), origins: pin.origins, created: created,
            metadata: pin.metadata.dictionary, peerMap: peerMap)
        health = census.health.rawValue
        size = state.root(pin.cid).map { UInt64(clamping: $0.contentByteCount) }
        replicationFactorMin = pin.replicationFactorMin
        replicationFactorMax = pin.replicationFactorMax
    }
}
