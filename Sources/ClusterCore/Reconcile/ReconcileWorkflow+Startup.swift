import Multiformats
import Pinset
import ShardStorage

extension ReconcileWorkflow {
    /// Compares all files with the state: reports missing replicas, deletes surplus ones and sets
    /// aside the files that the state does not account for.
    mutating func sweep(
        _ files: [ShardCopyID], claimed: Set<ShardCopyID>, at time: LogTime, isStateNew: Bool,
        in state: PinsetState
    ) -> [Action] {
        var unlisted = Set(files)
        var missing: [CID: Int] = [:]
        var actions: [Action] = []
        var unaccounted: [ShardCopyID] = []
        var hasDamage = false
        for held in state.holdings(of: peer).copies {
            let copy = ShardCopyID(shard: held.shard, generation: held.generation)
            let isPresent = unlisted.remove(copy) != nil
            if !held.isGood {
                hasDamage = true
                actions.append(.suspect(copy))
            } else if !isPresent {
                missing[held.shard] = held.generation
            }
        }
        for copy in unlisted.subtracting(claimed).inFileOrder {
            // The pending drop deletes it, so that the drop is confirmed.
            if state.isDropPending(of: copy.shard, on: peer, above: copy.generation) { continue }
            if let generation = missing.removeValue(forKey: copy.shard) {
                actions.append(.rename(copy, generation: generation))
            } else if state.lacksCopy(of: copy.shard, on: peer) {
                kept[copy.shard, default: []].insert(copy.generation)
                actions.append(.reportKept(copy))
            } else if !isStateNew, !holdsFiles, let shard = state.shard(copy.shard),
                shard.copy(on: peer) == nil
            {
                // Other peers have stored the shard since this one lost its replica.
                actions.append(.removeUnknown(copy))
            } else {
                unaccounted.append(copy)
            }
        }
        func hasLossOnOtherDisks() -> Bool {
            !unaccounted.isEmpty && state.hasDisks && state.survey(offline: []).shards.lost > 0
        }
        if state.members.count == 1, !missing.isEmpty || hasDamage || hasLossOnOtherDisks() {
            // Compaction may have moved the lost blocks to these files, or the last rebuild has not
            // seen this disk. With their root records, a rebuild finds them here.
            actions += unaccounted.map(Action.reportKept)
        } else if !unaccounted.isEmpty {
            actions.append(.setAside(unaccounted))
        }
        return actions + report(missing, at: max(state.logTime, time), in: state)
    }

    /// Marks the holder as down first, so that no upload relies on a replica not yet reported.
    private func report(_ missing: [CID: Int], at time: LogTime, in state: PinsetState) -> [Action]
    {
        if missing.isEmpty { return [] }
        let marks = state.commands(markingDamaged: missing, on: peer).map(Action.propose)
        guard let record = state.peer(peer), !record.isMember else {
            return [.propose(.setPeerStatus(peer, .down(since: time)))] + marks
        }
        let fault = DiskFailure(.starting, detail: "its missing files are being reported")
        return [.propose(.disk(.setFault(peer, by: record.owner, fault)))] + marks
    }
}
