import Multiformats
import Pinset
import ShardPlanner

/// Follows each acknowledged file through drafts, merges, commits, edits, compactions and prunes.
///
/// A file that loses a copy must still survive the lesser of what it did before and what its policy
/// gets on the members. `WeakeningOracle` covers the files of each shard.
struct FileOracle {
    private enum Subject: Hashable {
        case inRoot(CID, Block)
        /// A path of the edited dataset's newest version, whichever that is.
        case inVersion(path: Int, Block)
        /// The same with the draft over it.
        case inView(path: Int, Block)
        /// The list of changes that has a file of the draft.
        case change(path: Int, Block)

        var isInRoot: Bool { if case .inRoot = self { true } else { false } }
    }

    private struct Copies {
        let shards: Set<CID>
        let policies: [AllocationPolicy]
    }

    /// A job chooses among copies before its command, so a copy that has changed within this time
    /// may have ranked differently.
    private static let choiceTime = 20_000

    private unowned let world: World
    /// As of the previous command.
    private var files: [Subject: Copies] = [:]
    private var forms: [CID: [Survival.Form]] = [:]
    /// When each shard last lost or gained a file, or was unusable.
    private var disturbedAt: [CID: Int] = [:]
    private var wasFull = false

    private var truth: PinsetState { world.truth }

    init(in world: World) { self.world = world }

    mutating func prepare() {
        wasFull = world.isFull
        let down = truth.downPeers
        guard !down.isEmpty else { return }
        for (cid, stored) in forms {
            let online = stored.map { $0.keeping { !down.contains($0.peer) } }
            if !online.contains(where: \.isReadable) { disturbedAt[cid] = world.now }
        }
    }

    mutating func check(after command: Command, changing changes: ChangeSet) {
        if command.changesIndex || !changes.layouts.isEmpty || !changes.roots.isEmpty {
            let previous = exchange(&files, with: currentFiles)
            if world.promisesProtectionByFile, !command.changesIndex,
                !returnsToStoredRoot(command, among: previous)
            {
                let findings = previous.compactMap { check($0, previously: $1, after: command) }
                if let first = findings.min() { world.report(first) }
            }
        }
        for cid in Set(changes.shards.map { truth.shard($0)?.fragmentOf?.shard ?? $0 }) {
            let (before, after) = (forms[cid], truth.shard(cid).map(world.forms))
            if let before, before.map(\.holders) != after?.map(\.holders) {
                disturbedAt[cid] = world.now
            }
            forms[cid] = after
        }
    }

    private func check(_ subject: Subject, previously old: Copies, after command: Command)
        -> String?
    {
        guard let new = files[subject], !old.shards.isSubset(of: new.shards),
            subject.isInRoot || !command.replacesFiles, !(wasFull && command.mayFreeSpace),
            old.shards.union(new.shards).allSatisfy(isSteady)
        else { return nil }
        let isChoice = old.shards.count > 1 || command.isCommit
        // A copy on failed disks may rank lower than its listed files suggest.
        if isChoice, old.shards.contains(where: hasFailedDisk) { return nil }
        // A client that adds a root again chooses the copies of its new layout.
        if subject.isInRoot, command.isCommit, !old.shards.isDisjoint(with: new.shards) {
            return nil
        }
        let survivals = old.shards.map { survival(of: forms[$0] ?? []) }
        guard let had = survivals.max(by: { $0.rank < $1.rank }) else { return nil }
        world.count(isChoice ? .chosenCopy : .movedBlock)
        let kept = new.shards.sorted().compactMap(truth.shard)
        for policy in new.policies where !kept.contains(where: { $0.keeps(had, policy, in: world) })
        {
            let has = kept.map { "\(Survival(world.forms(of: $0)))" }.joined(separator: "; ")
            return "the file \(subject) survived \(had), and now \(has), although "
                + "\(policy.redundancy) can keep more"
        }
        return nil
    }

    /// Such a stack adds no layout. The version gets the one that its root has, like a rollback.
    private func returnsToStoredRoot(_ command: Command, among files: [Subject: Copies]) -> Bool {
        guard case .commitUpload(_, let commit) = command, commit.composition?.sharesLayers == true
        else { return false }
        return world.blocks(ofRoot: commit.root).contains { files[.inRoot(commit.root, $0)] != nil }
    }

    /// With the current labels.
    private func survival(of forms: [Survival.Form]) -> Survival {
        Survival(
            forms.map { form in
                Survival.Form(
                    files: form.files.map { $0.compactMap { truth.peer($0.peer) } },
                    dataCount: form.dataCount)
            })
    }

    private func isSteady(_ cid: CID) -> Bool {
        let isIntact =
            truth.shard(cid).map { truth.isReusable($0, offline: truth.downPeers) } ?? true
        return isIntact && disturbedAt[cid].map { world.now - $0 > Self.choiceTime } ?? true
    }

    private func hasFailedDisk(_ cid: CID) -> Bool {
        !truth.failedDisks.isDisjoint(with: (forms[cid] ?? []).flatMap { $0.holders.joined() })
    }

    // MARK: Locations

    private var currentFiles: [Subject: Copies] {
        var files: [Subject: Copies] = [:]
        for root in truth.allRoots {
            let locations = truth.contentUploads(of: root.root).map(world.locations)
            let policies = world.policies(of: root)
            for block in world.blocks(ofRoot: root.root) {
                let shards = Set(locations.flatMap { $0[block] ?? [] })
                files[.inRoot(root.root, block)] = Copies(shards: shards, policies: policies)
            }
        }
        let dataset = world.edits.dataset
        if let version = truth.editedVersion {
            for (path, block) in dataset.tree(version.root) {
                files[.inVersion(path: path, block)] = files[.inRoot(version.root, block)]
                files[.inView(path: path, block)] = files[.inRoot(version.root, block)]
            }
        }
        var view = dataset.tree(truth.editedVersion?.root)
        for write in truth.editedDraft?.writes ?? [] {
            let locations = world.locations(in: write.id)
            func copies(of block: Block?) -> Copies {
                Copies(shards: Set(block.flatMap { locations[$0] } ?? []), policies: [write.policy])
            }
            for (path, change) in dataset.changes(of: [write]) {
                if let hidden = exchange(&view[path], with: change.file) {
                    files[.inView(path: path, hidden)] = nil
                    files[.change(path: path, hidden)] = nil
                }
                guard let block = change.file else { continue }
                files[.inView(path: path, block)] = copies(of: block)
                files[.change(path: path, block)] = copies(of: world.blocks(ofRoot: write.run).last)
            }
        }
        return files
    }
}

extension ShardRecord {
    fileprivate func keeps(_ had: Survival, _ policy: AllocationPolicy, in world: World) -> Bool {
        let form = policy.redundancy.forShard(fileByteCount: description.fileByteCount)
        let due = had.combined(with: world.best(of: form, under: policy), by: min)
        return Survival(world.forms(of: self)).isAtLeast(due)
    }
}

extension Survival {
    fileprivate var rank: (Int, Int, Int) { (hosts, zones, disks) }
}

extension Survival.Form {
    fileprivate var holders: [[PeerID]] { files.map { $0.map(\.peer) } }
    fileprivate var isReadable: Bool { files.count { !$0.isEmpty } >= dataCount }
}

extension Command {
    /// The simulator's indexes stand in for scans of the shards, which list every copy.
    fileprivate var changesIndex: Bool {
        switch self {
        case .attachIndex, .discardIndex: true
        default: false
        }
    }

    fileprivate var isCommit: Bool { if case .commitUpload = self { true } else { false } }

    fileprivate var mayFreeSpace: Bool {
        switch self {
        case .switchLayouts, .catalog(.switchLayers), .catalog(.mergeDraft): true
        default: false
        }
    }

    /// Whether a request may have put another file with the same content in the place of this one.
    fileprivate var replacesFiles: Bool {
        switch self {
        case .catalog(.writeDraft), .catalog(.discardDraft), .unpin, .removeRoot, .expirePins,
            .restoreRoot, .catalog(.removeClaims), .catalog(.restoreClaims):
            true
        default: false
        }
    }
}
