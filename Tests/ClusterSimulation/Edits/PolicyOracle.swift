import Multiformats
import Pinset
import ShardPlanner

/// Checks that the edited dataset has one policy, and that no write is acknowledged below it.
final class PolicyOracle {
    private unowned let world: World
    /// The highest strength that each shard has had, counting the files that it has lost since.
    private var peaks: [CID: Int] = [:]
    /// As of the previous command.
    private var redundancy: Redundancy?

    init(in world: World) { self.world = world }

    private var truth: PinsetState { world.truth }

    func check(after command: Command, changing shards: Set<CID>) {
        notePeaks(of: shards, after: command)
        let previous = redundancy
        redundancy = truth.editedDatasetID.flatMap(truth.dataset)?.policy.redundancy
        if let previous, let redundancy, redundancy != previous, !mayChangePolicy(command),
            !isGrowth(from: previous, to: redundancy, by: command)
        {
            world.report("the dataset's redundancy was changed implicitly by \(command)")
        }
        switch command {
        case .commitUpload(let upload, let commit):
            // A commit does not wait for an earlier raise that repair cannot complete.
            let raises =
                commit.intent?.setsReplicationMin == true
                && redundancy?.requiredStrength ?? 0 > previous?.requiredStrength ?? 0
            if raises || truth.upload(upload)?.options.request?.commitsDraft != true {
                checkMinimum(of: upload)
            }
        case .catalog(.writeDraft(let commit, _)): checkMinimum(of: commit.upload)
        default: break
        }
        checkHealthyDrafts()
    }

    private func notePeaks(of shards: Set<CID>, after command: Command) {
        for cid in shards {
            guard let file = truth.shard(cid) else { continue }
            let shard = file.fragmentOf.flatMap { truth.shard($0.shard) } ?? file
            let cid = shard.description.cid
            peaks[cid] = max(peaks[cid] ?? 0, truth.placedStrength(of: shard))
        }
        // A compaction acknowledges nothing, and may have begun before a change of the policy.
        var sealed: (upload: UploadID, shard: CID)?
        if case .sealShard(let id, _, let shard, _) = command { sealed = (id, shard.cid) }
        if case .sealFragments(let id, _, let coded) = command { sealed = (id, coded.shard.cid) }
        if let sealed, let options = truth.upload(sealed.upload)?.options,
            options.purpose == .compaction,
            !options.sources.contains(where: { truth.holder($0)?.draft != nil })
        {
            peaks[sealed.shard] = .max
        }
    }

    /// Only a request with a redundancy option does, and in a draft only at its commit.
    private func mayChangePolicy(_ command: Command) -> Bool {
        switch command {
        case .commitUpload(_, let commit): commit.intent?.setsReplicationMin == true
        case .updatePin, .catalog(.changeDataset), .catalog(.updateClaims): true
        default: false
        }
    }

    /// Any write raises an automatic single replica, but only housekeeping changes the others.
    private func isGrowth(from old: Redundancy, to new: Redundancy, by command: Command) -> Bool {
        guard old.isAutomatic, new.isAutomatic, new.maximumFactor >= old.maximumFactor else {
            return false
        }
        if case .catalog(.adaptRedundancy) = command { return true }
        return old == .unprotected
    }

    /// Every shard of an acknowledged version or write has had the minimum of its request.
    private func checkMinimum(of upload: UploadID) {
        guard let options = truth.upload(upload)?.options, options.request?.isEdit == true else {
            return
        }
        // The stored shards of an automatic policy follow later.
        let redundancy = options.policy.redundancy
        let required = redundancy.isAutomatic ? 1 : redundancy.requiredStrength
        for cid in truth.shardCIDs(ofUpload: upload.stackID) + truth.shardCIDs(ofUpload: upload)
        where peaks[cid] ?? 0 < required {
            world.report("upload \(upload) was acknowledged with shard \(cid) below its minimum")
        }
    }

    /// Drafts, parts and attributes that are reported as healthy have the dataset's redundancy.
    private func checkHealthyDrafts() {
        guard let id = truth.editedDatasetID, let required = redundancy?.requiredStrength else {
            return
        }
        for draft in truth.drafts(of: id) {
            let isWeak = draft.writes.flatMap { truth.shards(ofUpload: $0.id) }.contains {
                truth.strength(of: $0) < required
            }
            if isWeak, truth.census(of: draft, offline: []).health == .healthy {
                world.report("draft \(draft.id.name) is healthy without its dataset's redundancy")
            }
        }
    }
}
