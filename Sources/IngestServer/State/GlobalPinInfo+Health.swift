import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension GlobalPinInfo {
    /// Describes a pin's health and its status on each member, in ipfs-cluster's terms.
    ///
    /// - Parameter claim: A version whose own policy decides the health.
    package init(
        _ pin: PinRecord, as claim: ClaimID? = nil, in state: PinsetState, offline: Set<PeerID>
    ) {
        var assessor = RootAssessor(offline: offline)
        self.init(pin, as: claim, in: state, with: &assessor)
    }

    init(
        _ pin: PinRecord, as claim: ClaimID? = nil, in state: PinsetState,
        with assessor: inout RootAssessor
    ) {
        let offline = assessor.offline
        let root = state.root(pin.root, as: claim, seenBy: nil)
        var census = ShardCensus()
        // Shards by peer, and files by holder.
        var (held, stored): ([PeerID: Int], [PeerID: HeldFiles]) = ([:], [:])
        switch (pin.type, root) {
        case (.meta, let root?), (.pin, let root?):
            let condition = assessor.condition(of: root, in: state)
            (census, held, stored) = (
                condition.census, condition.shardCountsByPeer, condition.filesByHolder
            )
        case (.shard, let root?):
            guard let shard = state.shard(pin.cid) else { break }
            census = state.census(ofShard: shard, in: root, offline: offline)
            for copy in state.files(of: shard).flatMap(\.copies) {
                held[state.owner(of: copy.peer)] = 1
                var files = stored[copy.peer] ?? HeldFiles()
                if copy.isGood { files.intact = 1 } else { files.corrupt = 1 }
                stored[copy.peer] = files
            }
        // Every peer derives the cluster DAG from its state.
        default: break
        }
        let noun = pin.erasure == nil ? "replica" : "fragment"

        func status(on peer: PeerID) -> (PinState, String) {
            if offline.contains(peer) {
                guard let count = held[peer] else { return (.remote, "") }
                return (.clusterError, "the server is offline; it holds \(count.counting("shard"))")
            }
            let own = stored.filter { state.owner(of: $0.key) == peer }
            let failed = own.keys.filter(offline.contains).compactMap { state.peer($0)?.disk?.path }
            if !failed.isEmpty {
                return (
                    .pinError,
                    "\(noun)s on failed disks: " + failed.sorted().joined(separator: ", ")
                )
            }
            let corrupt = own.values.reduce(0) { $0 + $1.corrupt }
            if corrupt > 0 { return (.pinError, corrupt.counting("corrupt or missing \(noun)")) }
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
        ownerName = state.ownerName(pin.metadata[PinMetadata.ownerKey])
        erasure = pin.erasure?.description
        size = state.root(pin.cid).map { UInt64(clamping: $0.contentByteCount) }
        replicationFactorMin = pin.replicationFactorMin
        replicationFactorMax = pin.replicationFactorMax
    }
}
