import Multiformats
import ShardPlanner

/// The commands on claims, datasets, drafts, layers and owners. All need cluster version 3 or later.
///
/// The proposer checks the caller's permissions; `TokenRecord` has the rules.
package enum CatalogCommand: Equatable, Sendable {
    /// Adds a root that is already stored, as a commit with these options would.
    case claimRoot(CID, UploadOptions, AddIntent)
    /// Changes live claims. A new name makes a claim the newest version of that dataset.
    case updateClaims([ClaimID], PinChange, mayRemove: Bool)
    /// Removes claims restorably, or deletes them if `until` is `nil`. Refused if one is tagged, or
    /// if one of `keeping` is no longer live.
    case removeClaims([ClaimID], until: LogTime?, keeping: [ClaimID])
    case restoreClaims([ClaimID])
    /// Locks versions or extends their locks. Needs cluster version 4.
    ///
    /// `duration` is in milliseconds, and set if `until` was computed from it.
    case lockClaims([ClaimID], until: LogTime, duration: Int? = nil)
    /// Tags a version and makes it permanent.
    case addTag(ClaimID, String)
    case removeTag(DatasetID, String)
    /// Changes the policy and applies it to all versions.
    case changeDataset(DatasetID, DatasetChange)
    case renameDataset(DatasetID, String)
    case transferDataset(DatasetID, owner: String?)
    /// Removes all versions. The dataset is deleted with the last of them.
    case removeDataset(DatasetID, until: LogTime?)
    /// Makes a token from a token file, and what it has stored, part of the owner with this name.
    case registerOwner(name: String, token: String)
    /// Adds a successor with the same owner to a token, which then expires at `until` at the latest.
    case rotateToken(id: String, successor: TokenRecord, until: LogTime)
    /// Creates a dataset without a version, unless it exists.
    case createDataset(name: String, owner: String?)
    /// Appends a write to the draft that its upload names. Refused unless the draft is at `after`.
    case writeDraft(DraftCommit, after: DraftPosition?)
    /// Replaces the adjacent writes that are the sources of a compaction upload.
    case mergeDraft(DraftID, DraftCommit)
    /// With `ifSequence`, refused unless that is the sequence of the last write.
    case discardDraft(DraftID, ifSequence: Int? = nil)
    /// Replaces layers and flat layouts, which then no longer use the `retiring` shards.
    case switchLayers([LayerSwitch], layouts: [LayoutSwitch], retiring: [CID])
    /// Opens an upload and, if that is possible, reserves its first shard.
    case openAndReserve(UploadID, UploadOptions, byteCount: Int)
    /// `confirmDropped` for several shards.
    case confirmDrops(PeerID, [DroppedShard])
    /// Seals a shard, completes its upload and opens the next. Needs cluster version 4.
    case sealLastShard(FinalSeal)
    /// `claimRoot` with the attributes of the new version. Needs cluster version 4.
    case claimVersion(CID, UploadOptions, AddIntent, AttributeChange)
    /// Refused if the version has attributes that are not provisional. Needs cluster version 4.
    case setAttributes(ClaimID, AttributeChange)
    /// Refused unless the version is its dataset's newest. Needs cluster version 4.
    case amendAttributes(ClaimID, AttributeChange)
    /// Needs cluster version 4.
    case importing(ImportCommand)
    case takeIn(LateChange)
    /// Gives paths of a dataset's bucket the present time, or that of an event that is to follow.
    /// Needs cluster version 6.
    case redate(DatasetID, paths: [[UInt8]], at: Reversions.Cause?)
    /// `amendAttributes`, refused unless its basis is still current. Needs cluster version 6.
    case mergeAttributes(ClaimID, AttributeChange)
    /// Refused if the command would give a dataset a name that another owner has. Needs cluster
    /// version 9.
    indirect case keepingNamesUnique(CatalogCommand)
    /// Gives some outgrown automatic policies the current choice. All but single replicas need
    /// `settled` to list the holders that are not draining. Needs cluster version 10.
    case adaptRedundancy(settled: [PeerID])
    /// Refused unless the condition holds. Needs cluster version 10.
    indirect case requiring(DatasetCondition, CatalogCommand)

    var requiredVersion: Int {
        switch self {
        case .requiring(_, let inner): max(10, inner.requiredVersion)
        case .adaptRedundancy: 10
        case .writeDraft(let commit, _) where !commit.keyed.isEmpty: KeyedRequest.requiredVersion
        case .sealLastShard(let seal): seal.requiredVersion
        case .claimRoot(_, let options, _) where options.needsVersion10: 10
        case .claimVersion(_, let options, _, _) where options.needsVersion10: 10
        case .openAndReserve(_, let options, _) where options.needsVersion10: 10
        case .updateClaims(_, let change, _) where change.isAutomatic: 10
        case .changeDataset(_, let change) where change.pin.isAutomatic: 10
        case .changeDataset(_, let change) where change.keepsRedundancy: 10
        case .changeDataset(_, let change) where change.retention?.needsVersion10 == true: 10
        case .changeDataset(_, let change) where change.undoWindow != nil: 10
        case .claimRoot(_, let options, _), .openAndReserve(_, let options, _):
            max(options.compresses ? 4 : 3, options.request?.requiredVersion ?? 3)
        case .keepingNamesUnique(let inner): max(9, inner.requiredVersion)
        case .rotateToken(_, let successor, _) where !successor.readDatasets.isEmpty: 9
        case .redate, .mergeAttributes, .importing(.throttled): 6
        case .changeDataset(_, let change) where change.compresses != nil: 4
        case .claimVersion, .setAttributes, .amendAttributes: 4
        case .importing: 4
        case .takeIn: 5
        case .lockClaims: 4
        case .changeDataset(_, let change) where change.lockDuration != nil: 4
        default: 3
        }
    }
}

extension PinsetState {
    mutating func perform(_ command: CatalogCommand) throws(Refusal) -> Outcome {
        switch command {
        case .claimRoot(let root, let options, let intent):
            return .claimed(try claimRoot(root, options, intent: intent))
        case .claimVersion(let root, let options, let intent, let attributes):
            return .claimed(try claimRoot(root, options, intent: intent, attributes: attributes))
        case .setAttributes(let id, let change): try setAttributes(of: id, change)
        case .amendAttributes(let id, let change): try amendAttributes(of: id, change)
        case .mergeAttributes(let id, let change):
            guard claim(id)?.currentAttributes?.id == change.basis else {
                throw .catalog(.claimChanged)
            }
            try amendAttributes(of: id, change)
        case .keepingNamesUnique(let inner):
            try checkNamesStayUnique(after: inner)
            return try perform(inner)
        case .requiring(let condition, let inner):
            try check(condition)
            return try perform(inner)
        case .adaptRedundancy(let settled): adaptRedundancy(settled: settled)
        case .redate(let id, let paths, let cause): try redate(paths, of: id, at: cause)
        case .updateClaims(let ids, let change, let mayRemove):
            try update(try existingClaims(ids), change, mayRemove: mayRemove)
        case .removeClaims(let ids, let end, let kept):
            guard kept.allSatisfy({ claim($0)?.isLive == true }) else {
                throw .catalog(.claimChanged)
            }
            return .unpinned(try remove(try existingClaims(ids), until: end))
        case .importing(let command): try perform(command)
        case .takeIn(let change): try perform(change)
        case .restoreClaims(let ids): restore(try restorable(try existingClaims(ids)))
        case .lockClaims(let ids, let end, let duration):
            try lock(try restorable(try existingClaims(ids)), until: end, duration: duration)
        case .addTag(let id, let tag): try addTag(tag, to: id)
        case .removeTag(let id, let tag): try removeTag(tag, from: id)
        case .changeDataset(let id, let change): try changeDataset(id, change)
        case .renameDataset(let id, let name):
            let dataset = try existingDataset(id)
            try move(dataset, toName: name, owner: dataset.owner)
        case .transferDataset(let id, let owner):
            let dataset = try existingDataset(id)
            try move(dataset, toName: dataset.name, owner: owner.map(currentOwner))
        case .removeDataset(let id, let end): return .unpinned(try removeDataset(id, until: end))
        case .registerOwner(let name, let token): try registerOwner(named: name, token: token)
        case .rotateToken(let id, let successor, let end):
            try rotateToken(id, successor: successor, until: end)
        case .createDataset(let name, let owner):
            try createDataset(named: name, owner: owner.map(currentOwner))
        case .writeDraft(let commit, let position): try writeDraft(commit, after: position)
        case .mergeDraft(let id, let commit): try mergeDraft(id, commit)
        case .discardDraft(let id, let sequence): try discardDraft(id, ifSequence: sequence)
        case .switchLayers(let layers, let layouts, let retiring):
            return try switchLayouts(layouts, layers: layers, retiring: retiring)
        case .confirmDrops(let peer, let drops):
            for drop in drops {
                _ = try confirmDropped(peer, shard: drop.shard, generation: drop.generation)
            }
        case .sealLastShard(let seal): return try sealLastShard(seal)
        case .openAndReserve(let id, let options, let byteCount):
            _ = try openUpload(id, options)
            // Without a reservation the coordinator sends `reserveShard`, and gets this refusal.
            _ = try? reserveShard(id, number: 0, byteCount: byteCount)
        }
        return .done
    }

    private func existingClaims(_ ids: [ClaimID]) throws(Refusal) -> [Claim] {
        let distinct = Set(ids).sorted()
        let found = distinct.compactMap(claim)
        guard found.count == distinct.count else { throw .catalog(.claimChanged) }
        return found
    }
}
