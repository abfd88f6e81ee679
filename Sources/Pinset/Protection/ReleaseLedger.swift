import Multiformats
import ShardPlanner

/// What the current command has released, and what it has cleared with the guard (RFC 0049).
///
/// The functions that drop a reference or a file record it here, and only the functions in this file
/// clear one. A command that skips the guard therefore shows in `unguardedReleases`.
struct ReleaseLedger: Sendable {
    /// What has lost a reference or a file.
    fileprivate enum Subject: Hashable {
        /// A layout, a draft write, a tree of attributes or a layer.
        case holder(UploadID)
        case shard(CID)
    }

    /// What a subject belongs to. If the command deletes that too, nothing is left to protect.
    fileprivate enum Whole {
        case root(CID)
        case dataset(DatasetID)
        case claim(ClaimID)
    }

    fileprivate var released: [(subject: Subject, whole: Whole?)] = []
    fileprivate var cleared: Set<Subject> = []
    fileprivate var isExempt = false

    init() {}

    init(for command: Command) { isExempt = command.isExemptFromGuard }
}

extension PinsetState {
    /// What the last command has released without the guard. Any entry is a bug in that command.
    package var unguardedReleases: [String] {
        guard rules.enforcesGuard, !releases.isExempt else { return [] }
        return releases.released.compactMap { subject, whole in
            guard !releases.cleared.contains(subject), whole.map(exists) ?? true else { return nil }
            switch subject {
            case .holder(let id): return "shards of \(id)"
            case .shard(let cid): return "a file of shard \(cid)"
            }
        }
    }

    private func exists(_ whole: ReleaseLedger.Whole) -> Bool {
        switch whole {
        case .root(let cid): storedRoot(cid) != nil
        case .dataset(let id): dataset(id) != nil
        case .claim(let id): claim(id) != nil
        }
    }

    // MARK: - Releases

    mutating func noteRelease(byStack id: UploadID, _ stack: LayerStack) {
        let whole: ReleaseLedger.Whole =
            stack.attributesOf.map { .claim($0) } ?? stack.draft.map { .dataset($0.dataset) }
            ?? .root(stack.root)
        releases.released.append((.holder(id), whole))
    }

    /// Records the end of a flat layout. The shards of an open upload are not acknowledged, and a
    /// layer stays for as long as a stack lists it.
    mutating func noteRelease(ofManifest id: UploadID) {
        if let root = manifests[id]?.root { releases.released.append((.holder(id), .root(root))) }
    }

    mutating func noteRelease(fromLayer id: UploadID) {
        if isAcknowledged(id) { releases.released.append((.holder(id), nil)) }
    }

    /// - Parameter file: A shard or a fragment that loses an intact copy.
    mutating func noteRelease(ofFile file: ShardRecord) {
        let shard = shard(of: file)
        if !shard.uses.isEmpty { releases.released.append((.shard(shard.description.cid), nil)) }
    }

    // MARK: - Passing the guard

    /// Whether a shard may give up some of its files.
    mutating func passGuard(_ shard: ShardRecord, without isReleased: (ListedFiles.Entry) -> Bool)
        -> Bool
    {
        clear([.shard(shard.description.cid)], if: keepsProtection(shard, without: isReleased))
    }

    /// Whether a shard may exchange its files for these.
    mutating func passGuard(_ shard: ShardRecord, becoming files: ListedFiles) -> Bool {
        let before = ListedFiles(of: shard, in: self)
        let isAllowed = releaseGuard(for: shard).allows(before, toBecome: files)
        return clear([.shard(shard.description.cid)], if: isAllowed)
    }

    /// Whether layouts and stacks may switch from some shards to those that a compaction has written.
    mutating func passGuard(switching holders: [UploadID], from old: [CID], to new: [CID]) -> Bool {
        clear(holders.map { .holder($0) }, if: keepsProtection(replacing: old, with: new))
    }

    /// Whether the writes of a draft may be replaced by the layer of an upload.
    mutating func passGuard(merging writes: [DraftWrite], into upload: UploadID) -> Bool {
        let isAllowed = !guardsFiles || keepsProtection(merging: writes, into: upload)
        return clear(writes.map { .holder($0.id) }, if: isAllowed)
    }

    /// Clears the layouts that the current one of a root may replace.
    mutating func passGuard(releasing layouts: [ShardLayout], of pin: RootRecord) {
        for layout in layouts {
            _ = clear([.holder(layout.upload)], if: isSpread(pin, asWellAs: layout))
        }
    }

    private mutating func clear(_ subjects: [ReleaseLedger.Subject], if isAllowed: Bool) -> Bool {
        if isAllowed { releases.cleared.formUnion(subjects) }
        return isAllowed
    }
}

extension Command {
    /// A command is exempt only if it ends data on request, or if `CopyRank` has chosen the copies
    /// that its result keeps. Any other command, and so any new one, must pass the guard.
    fileprivate var isExemptFromGuard: Bool {
        switch self {
        case .attributed(let command, _): command.isExemptFromGuard
        case .catalog(let command): command.isExemptFromGuard
        // A version takes over the shards of the draft writes and equal layouts that it ends.
        case .commitUpload, .commitUploads: true
        // Migrations change the records of data, but not its shards.
        case .activateVersion: true
        default: false
        }
    }
}

extension CatalogCommand {
    fileprivate var isExemptFromGuard: Bool {
        switch self {
        case .keepingNamesUnique(let command), .requiring(_, let command): command.isExemptFromGuard
        case .sealLastShard(let seal): seal.sequel.completion?.command.isExemptFromGuard == true
        // These discard the writes of drafts.
        case .discardDraft, .removeDataset, .importing, .takeIn: true
        // These give a version other attributes.
        case .claimVersion, .setAttributes, .amendAttributes, .mergeAttributes: true
        default: false
        }
    }
}
