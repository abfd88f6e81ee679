import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Damages files, but never more than their shard's redundancy tolerates.
extension World {
    func provokeRot() {
        guard isFaulty else { return }
        after(random(1000...6000), "rot") { [unowned self] in provokeRot() }
        let holder = anyAddress()
        let candidates = truth.holdings(of: holder.id).copies.map(\.shard).filter { cid in
            guard let file = truth.shard(cid),
                let shard = truth.shard(file.fragmentOf?.shard ?? cid)
            else { return false }
            // A repair that drops files has just read the others and cannot notice later damage.
            return hasOnlyWantedForm(shard) && !truth.hasSurplus(file) && strength(of: shard) >= 2
        }
        guard !candidates.isEmpty else { return }
        let cid = pick(candidates)
        // A resumed upload signs for its installed file without reading it again.
        let isInUse =
            holder.disk.markers.values.contains(cid)
            || holder.daemon?.store.claims.keys.contains { $0.shard == cid } == true
        if !isInUse { damage(cid, on: holder) }
    }

    /// Damages the new fragments of a conversion before anything can have verified them.
    func provokeRot(after command: Command) {
        guard scenario.disksRot, case .sealFragments(let upload, _, let coded) = command,
            case .repair = truth.upload(upload)?.options.purpose,
            !intactHolders(of: coded.shard.cid).isEmpty,
            convertedShards.insert(coded.shard.cid).inserted, isFaulty, random(0...2) == 0
        else { return }
        for fragment in coded.fragments.dropFirst(random(1...2)) {
            for holder in intactHolders(of: fragment.cid) { damage(fragment.cid, on: holder) }
        }
    }

    private func damage(_ cid: CID, on holder: SimulatedPeer) {
        guard holder.disk.isDirectorySynced, let copy = truth.listedFile(of: cid, on: holder.id)
        else { return }
        let kind = pick(SimulatedDisk.Damage.allCases)
        note("peer \(holder.number) has \(copy) \(kind)")
        count(truth.shard(cid)?.fragmentOf == nil ? .damagedReplica : .damagedFragment)
        holder.disk.damage(copy, kind)
    }
}
