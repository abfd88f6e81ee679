import Multiformats
import Pinset
import ShardPlanner

/// What clients and jobs have done, in the order of real time. Recoveries add nothing to it.
struct OracleModel {
    enum Fate { case wanted, removed, deleted }

    struct Version {
        let root: CID
        var fates: [(fate: Fate, epoch: Int)] = []
        /// The latest lock, and the replicas that the version had when it got a lock.
        var lock: (end: LogTime, replicaCount: Int)?
        var replicaCount = 0
        var tags: Set<String> = []
        var attributes: UploadID?
    }

    var versions: [ClaimID: Version] = [:]
    /// By run, the writes of clients that it includes.
    var contents: [CID: [CID]] = [:]
    /// The writes that were committed or discarded.
    var ended: Set<CID> = []
    /// The index file of each layer.
    var indexes: [UploadID: CID] = [:]
    /// The shards that were destroyed on every disk.
    var lost: Set<CID> = []
    var revoked: [[UInt8]] = []
    var quota: Int?
    /// The datasets whose retention a recovery has turned off, as its report says.
    var suspended: Set<DatasetID> = []

    mutating func note(_ fate: Fate, of claim: Claim, in epoch: Int) {
        versions[claim.id, default: Version(root: claim.root)].fates.append((fate, epoch))
    }

    mutating func noteChanges(from old: [Claim], to new: [Claim], in epoch: Int) {
        let before = Dictionary(uniqueKeysWithValues: old.map { ($0.id, $0) })
        let remaining = Set(new.map(\.id))
        for claim in old where !remaining.contains(claim.id) {
            note(.deleted, of: claim, in: epoch)
        }
        for claim in new where claim != before[claim.id] {
            noteChange(from: before[claim.id], to: claim, in: epoch)
        }
    }

    mutating func noteChanges(from old: [Draft], to new: [Draft]) {
        ended.formUnion(Set(writes(in: old)).subtracting(writes(in: new)))
    }

    func writes(in drafts: [Draft]) -> [CID] {
        drafts.flatMap(\.writes).flatMap { contents[$0.run] ?? [] }
    }

    /// Without the suffix that a recovery adds when two versions have the tag.
    static func tags(of claim: Claim?) -> Set<String> {
        Set((claim?.version?.tags ?? []).map { String($0.prefix(1)) })
    }

    private mutating func noteChange(from old: Claim?, to new: Claim, in epoch: Int) {
        let (oldTags, newTags) = (Self.tags(of: old), Self.tags(of: new))
        let isLocked = new.lockedUntil ?? .zero > old?.lockedUntil ?? .zero
        let isAmended = new.currentAttributes?.id != old?.currentAttributes?.id
        if new.isLive {
            let isTagged = new.version?.tags.count ?? 0 > old?.version?.tags.count ?? 0
            if old?.isLive != true || isLocked || isAmended || isTagged {
                note(.wanted, of: new, in: epoch)
            }
        } else if old?.isLive == true {
            note(.removed, of: new, in: epoch)
        }
        guard var version = versions[new.id] else { return }
        let replicaCount = new.options.policy.replicationMax
        if replicaCount != old?.options.policy.replicationMax {
            version.replicaCount = replicaCount
        }
        if isLocked, let end = new.lockedUntil, end > version.lock?.end ?? .zero {
            version.lock = (end, replicaCount)
        }
        if isAmended { version.attributes = new.currentAttributes?.id }
        version.tags.subtract(oldTags.subtracting(newTags))
        version.tags.formUnion(newTags.subtracting(oldTags))
        versions[new.id] = version
    }
}
