import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Safety of the placement on disks.
extension World {
    /// The loss of one holder costs a coded shard at most one fragment.
    func checkFragmentsAreOnDistinctHolders(of file: ShardRecord) {
        guard let shard = truth.shard(file.fragmentOf?.shard ?? file.description.cid) else {
            return
        }
        for coding in shard.codings {
            let holders = coding.fragments.flatMap { truth.shard($0)?.copies.map(\.peer) ?? [] }
            if Set(holders).count < holders.count {
                report("shard \(shard.description.cid) has two fragments on one holder")
            }
        }
    }

    /// The shard that a command is about to seal for a client, and the strength that it requires.
    func pendingSeal(by command: Command) -> (shard: CID, strength: Int)? {
        guard let seal = command.seal, let options = truth.upload(seal.place.upload)?.options,
            truth.shard(seal.shard) == nil
        else { return nil }
        return (seal.shard, options.policy.redundancy.requiredStrength)
    }

    /// A new shard really has its minimum of intact files, on holders that are listed.
    func checkHasMinimum(_ seal: (shard: CID, strength: Int)) {
        guard let shard = truth.shard(seal.shard) else { return }
        if strength(of: shard) < seal.strength {
            report("shard \(seal.shard) was acknowledged below its minimum")
        }
        if truth.hasDisks, !shard.codings.isEmpty,
            truth.members.contains(where: { $0.status != .up })
        {
            count(.codedWithServerDown)
        }
    }

    /// A disk goes online only after the state has learned which of its files are gone.
    func checkLossesAreReported(on disk: SimulatedHolder) {
        for held in truth.holdings(of: disk.id).copies where held.isGood {
            let copy = ShardCopyID(shard: held.shard, generation: held.generation)
            if disk.disk.files[copy] == nil {
                report("\(disk.name) is online, and lists the missing file \(held.shard) as intact")
            }
        }
    }
}

extension Command {
    /// The shard that the command seals, if any.
    var seal: (place: Place, shard: CID)? {
        switch self {
        case .sealShard(let id, let number, let shard, _):
            (Place(upload: id, number: number), shard.cid)
        case .sealFragments(let id, let number, let coded):
            (Place(upload: id, number: number), coded.shard.cid)
        case .catalog(.sealLastShard(let last)): last.plainCommand.seal
        default: nil
        }
    }
}
