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
    /// The labels of the affected drafts.
    package var drafts: [String] = []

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
        holders.filter(\.isDraining).flatMap { drainStalls(of: $0.peer) }
    }

    /// The names of pinned or restorable roots; empty for an unnamed root.
    package func names(ofRoots cids: some Sequence<CID>) -> [CID: String] {
        cids.reduce(into: [:]) { names, cid in
            let removed = removals(of: cid).last.flatMap { removedRoots[$0]?.record }
            names[cid] = (root(cid) ?? removed)?.options.name ?? ""
        }
    }

    private func drainStalls(of peer: PeerID) -> [DrainStall] {
        var stalls: [DrainStall.Cause: (count: Int, layers: Set<UploadID>)] = [:]
        func add(_ cause: DrainStall.Cause?, count: Int, usedBy layers: some Sequence<UploadID>) {
            guard let cause else { return }
            stalls[cause, default: (0, [])].count += count
            stalls[cause]?.layers.formUnion(layers)
        }
        for group in placements.groups(where: { $0.kind == .data && $0.holders.contains(peer) }) {
            let causes = extremes(of: group).map { stall(of: $0, leaving: peer) }
            if Set(causes).count == 1 {
                add(causes[0], count: group.members.count, usedBy: group.uses.keys)
                continue
            }
            // Only some of these shards fit elsewhere.
            for shard in members(of: [group], after: nil, limit: .max) {
                add(
                    stall(of: files(of: shard), leaving: peer), count: 1,
                    usedBy: uses(of: shard.description.cid).map(\.upload))
            }
        }
        return DrainStall.Cause.allCases.compactMap { cause in
            guard let (count, layers) = stalls[cause] else { return nil }
            var stall = DrainStall(
                peer: peer, cause: cause, shardCount: count,
                roots: names(ofRoots: Set(layers.flatMap { roots(ofLayer: $0) })))
            stall.drafts = drafts(withLayerIn: layers).map(label(of:))
            return stall
        }
    }

    /// Why one of a shard's files cannot leave a peer.
    private func stall(of files: [ShardRecord], leaving peer: PeerID) -> DrainStall.Cause? {
        let down = downPeers
        let counted = peersThatCount(without: down)
        for file in files where file.copy(on: peer) != nil {
            guard goodHolders(of: file).isEmpty || isShort(file, among: counted, leaving: [peer]),
                // A shard that only a finishing upload uses has no allowed peers yet.
                peersAllowed(for: file)?.isEmpty != true,
                peersForAnotherCopy(of: file, lost: down).isEmpty
            else { continue }
            return peersWithSpace(for: file).isEmpty ? .noTarget : .allocations
        }
        return nil
    }
}
