import Multiformats
import ShardPlanner

/// Shards that cannot leave a draining peer until an operator intervenes.
package struct DrainStall: Equatable, Sendable {
    package enum Cause: CaseIterable, Sendable {
        /// The pins' allocations exclude every peer that could store the shards.
        case allocations
        /// Every other peer is full, down, draining or already a holder.
        case noTarget
    }

    package var peer: PeerID
    package var cause: Cause
    package var shardCount: Int
    /// The names of the affected roots, including removed roots that are still restorable.
    package var roots: [CID: String]

    package init(peer: PeerID, cause: Cause, shardCount: Int, roots: [CID: String]) {
        self.peer = peer
        self.cause = cause
        self.shardCount = shardCount
        self.roots = roots
    }
}

extension PinsetState {
    /// Drains that repair cannot complete, ordered by peer and cause.
    package var drainStalls: [DrainStall] {
        members.filter(\.isDraining).flatMap { drainStalls(of: $0.peer) }
    }

    /// The names of pinned or restorable roots; empty for an unnamed root.
    package func names(ofRoots cids: some Sequence<CID>) -> [CID: String] {
        let removed = Dictionary(
            allRemovedRoots.map { ($0.record.root, $0.record.options.name) }
        ) { $1 }
        return Dictionary(cids.map { ($0, root($0)?.options.name ?? removed[$0] ?? "") }) { $1 }
    }

    private func drainStalls(of peer: PeerID) -> [DrainStall] {
        let down = downPeers
        let counted = peersThatCount(without: down)
        var stalled: [DrainStall.Cause: [CID]] = [:]
        for cid in shardsOnPeer[peer] ?? [] {
            guard let shard = shards[cid],
                goodHolders(of: shard).isEmpty || isShort(shard, among: counted, leaving: peer),
                // A shard that only a finishing upload uses has no allowed peers yet.
                peersAllowed(for: shard)?.isEmpty != true,
                peersForAnotherCopy(of: shard, lost: down).isEmpty
            else { continue }
            let fitsElsewhere = peers.values.contains {
                $0.isReliable && !shard.hasGoodCopy(on: $0.peer)
                    && $0.freeByteCount >= shard.description.fileByteCount
            }
            stalled[fitsElsewhere ? .allocations : .noTarget, default: []].append(cid)
        }
        return DrainStall.Cause.allCases.compactMap { cause in
            stalled[cause].map { cids in
                DrainStall(
                    peer: peer, cause: cause, shardCount: cids.count,
                    roots: names(ofRoots: Set(cids.flatMap { roots(ofShard: $0) })))
            }
        }
    }
}
