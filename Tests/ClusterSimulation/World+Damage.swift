import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Damages files, but never more than their shard's redundancy tolerates.
extension World {
    func provokeRot() {
        guard isFaulty else { return }
        after(random(500...3000), "rot") { [unowned self] in provokeRot() }
        let holder = anyHolder(of: anyAddress())
        let candidates = truth.holdings(of: holder.id).copies.map(\.shard).filter { canLose($0) }
        guard !candidates.isEmpty else { return }
        let cid = pick(candidates)
        // A resumed upload signs for its installed file without reading it again.
        let isInUse =
            holder.disk.markers.values.contains(cid)
            || holder.open?.store.claims.keys.contains { $0.shard == cid } == true
        if !isInUse { damage(cid, on: holder) }
    }

    /// Whether a shard survives the loss of one copy of this replica or fragment.
    func canLose(_ cid: CID) -> Bool {
        guard let file = truth.shard(cid), let shard = truth.shard(file.fragmentOf?.shard ?? cid)
        else { return false }
        // A repair that drops files has just read the others and cannot notice later damage.
        return hasOnlyWantedForm(shard) && !truth.hasSurplus(file) && strength(of: shard) >= 2
    }

    /// Damages the new files of a conversion or a move before anything can have verified them.
    func provokeRot(after command: Command) {
        switch command {
        case .sealFragments(let upload, _, let coded):
            guard codedShards.insert(coded.shard.cid).inserted, let cid = repairToDamage(upload),
                !intactHolders(of: cid).isEmpty
            else { return }
            for fragment in coded.fragments.dropFirst(random(1...2)) {
                for holder in intactHolders(of: fragment.cid) { damage(fragment.cid, on: holder) }
            }
        case .finishRepair(let upload, let receipts):
            guard let cid = repairToDamage(upload), let shard = truth.shard(cid),
                truth.hasSurplus(shard),
                intactHolders(of: cid).count > 1, let holder = holder(receipts[0].peer)
            else { return }
            damage(cid, on: holder)
        default: break
        }
    }

    private func repairToDamage(_ upload: UploadID) -> CID? {
        guard scenario.disksRot, isFaulty, random(0...1) == 0,
            case .repair(let cid) = truth.upload(upload)?.options.purpose
        else { return nil }
        return cid
    }

    private func damage(_ cid: CID, on holder: SimulatedHolder) {
        guard holder.disk.isDirectorySynced, let copy = truth.listedFile(of: cid, on: holder.id)
        else { return }
        let kind = pick(SimulatedDisk.Damage.allCases)
        note("\(holder.name) has \(copy) \(kind)")
        count(truth.shard(cid)?.fragmentOf == nil ? .damagedReplica : .damagedFragment)
        holder.disk.damage(copy, kind)
    }
}
