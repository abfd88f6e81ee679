import Multiformats
import ShardPlanner

/// Lets a new data directory take the place of a lost one.
extension PinsetState {
    /// Gives the disks and allocations of a member that is down to another, and removes it.
    /// A peer that a recovery has not seen has only allocations.
    mutating func replace(_ former: PeerID, with successor: PeerID) throws(Refusal) {
        _ = try existingMember(successor)
        if peers[former] != nil { try passDisks(of: former, to: successor) }
        // The allocations still name the same server.
        if rules.recordsChangePositions { catalog.changePosition = nil }
        reassignAllocations { $0 == former ? successor : $0 }
    }

    private mutating func passDisks(of former: PeerID, to successor: PeerID) throws(Refusal) {
        let old = try existingMember(former)
        guard !old.isUp, former != successor else {
            throw .badArgument("peer \(old.name) is still up; stop it before its disks are adopted")
        }
        guard old.copyCount == 0, old.reservedByteCount == 0 else {
            throw .peerHoldsShards(
                former, copies: old.copyCount, reservedByteCount: old.reservedByteCount)
        }
        abandonUploads(coordinatedBy: withDisks([former]))
        for disk in allRecords where disk.disk?.owner == former {
            holderTable.update(disk.peer) {
                $0.disk?.owner = successor
                $0.disk?.fault = DiskFailure(.starting, detail: "it is being adopted")
            }
        }
        refreshDisks(of: successor)
        _ = try forgetPeer(former, acceptingLoss: false)
    }

    /// Changes the peers that claims, datasets and drafts are allocated to.
    ///
    /// - Parameter successor: Returns `nil` for a peer that is to be omitted.
    package mutating func reassignAllocations(_ successor: (PeerID) -> PeerID?) {
        func mapped(_ ids: [PeerID]) -> [PeerID] {
            var seen: Set<PeerID> = []
            return ids.compactMap(successor).filter { seen.insert($0).inserted }
        }
        func mapped(_ policy: AllocationPolicy) -> AllocationPolicy {
            let ids = mapped(policy.userAllocations)
            return ids == policy.userAllocations ? policy : policy.with(policy.redundancy, on: ids)
        }
        var changed: [Claim] = []
        for (_, var claim) in catalog.claims.sorted(by: { $0.key < $1.key })
        where mapped(claim.options.policy) != claim.options.policy {
            claim.options.policy = mapped(claim.options.policy)
            catalog.save(claim)
            changed.append(claim)
        }
        for (_, var dataset) in catalog.datasets.sorted(by: { $0.key < $1.key }) {
            dataset.policy.allocations = mapped(dataset.policy.allocations)
            save(dataset)
        }
        for original in allDrafts {
            var draft = original
            for (index, write) in original.writes.enumerated() {
                draft.writes[index].policy = mapped(write.policy)
                draft.writes[index].deferred?.allocations = mapped(
                    write.deferred?.allocations ?? [])
            }
            if draft != original { save(draft) }
        }
        settle(changed)
        regroup()
    }
}
