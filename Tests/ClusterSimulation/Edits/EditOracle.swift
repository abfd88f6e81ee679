import ClusterCore
import Multiformats
import Pinset
import ShardPlanner

/// Checks each command's effect on the edited dataset against what the clients have requested.
///
/// Only a write changes the draft's view, and only by its requests. Together with the checks of the
/// stored blocks, that means that no acknowledged write is lost and that a commit is atomic.
final class EditOracle {
    let dataset = EditedDataset()
    let order: OrderOracle
    /// The requests that each upload claims to apply, in order.
    var requests: [UploadID: [EditRequest]] = [:]
    private unowned let world: World
    private var applied: Set<UInt64> = []
    /// As of the previous command.
    private var version = FileTree()
    private var changes = FileChanges()
    private var draft: Draft?
    /// Every view that there has been, and the length of the log when it began.
    private var history: [(since: Int, view: FileTree)] = [(0, [:])]

    init(in world: World) {
        self.world = world
        order = OrderOracle(in: world)
    }

    private var truth: PinsetState { world.truth }

    /// - Parameter command: `nil` if it was refused.
    func check(after command: Command?) {
        let (oldVersion, oldChanges) = (version, changes)
        version = dataset.tree(truth.editedVersion?.root)
        let oldDraft = draft
        draft = truth.editedDraft
        let writes = draft?.writes ?? []
        changes = dataset.changes(of: writes)
        let (before, view) = (oldVersion.applying(oldChanges), version.applying(changes))
        defer { if view != history.last?.view { history.append((world.log.count, view)) } }
        switch command {
        case .catalog(.writeDraft(let commit, _)):
            if writes.last?.run == commit.run, writes != oldDraft?.writes {
                order.noteWrite(dataset.changes(of: writes.suffix(1)), over: version)
            }
            // A request can fail because of an earlier one in its batch that a later one undoes.
            var partial = before
            for request in requests[commit.upload] ?? [] {
                partial = partial.applying(request.changes)
                history.append((world.log.count, partial))
            }
            let expected = apply(requestsOf: commit.upload, to: before)
            expect(view == expected && version == oldVersion, "a write differs from its requests")
        case .commitUpload(let upload, _) where isCommit(upload):
            world.count(.draftCommit)
            if let oldDraft {
                order.checkCommit(of: oldDraft, leaving: writes.count, over: oldVersion)
            }
            expect(view == before, "a commit has changed the view of its draft")
        case .commitUpload(let upload, _) where requests[upload] != nil:
            world.count(.edit)
            order.noteVersion(version, after: oldVersion, isEdit: true)
            let expected = apply(requestsOf: upload, to: oldVersion)
            expect(version == expected && changes == oldChanges, "an edit differs from its request")
        case .catalog(.discardDraft): break
        default:
            order.noteVersion(version, after: oldVersion, isEdit: false)
            expect(changes == oldChanges, "the changes of a draft were altered")
        }
    }

    func checkAcknowledged(_ request: EditRequest) {
        expect(applied.contains(request.id), "a request was acknowledged and not applied")
    }

    /// - Parameter start: The length of the log when the client sent the request.
    func checkRejected(_ request: EditRequest, since start: Int) {
        let first = history.lastIndex { $0.since <= start } ?? 0
        expect(
            history[first...].contains { !request.isAllowed(in: $0.view) },
            "a request was rejected because of an outdated view")
    }

    /// Each write has all blocks that its run links to.
    func checkWrites() {
        for write in truth.editedDraft?.writes ?? [] {
            let locations = world.locations(in: write.id)
            let isComplete = world.blocks(ofRoot: write.run).allSatisfy { locations[$0] != nil }
            expect(isComplete, "a write of a draft lacks a block: \(write.id)")
        }
    }

    func findUnrest() -> [String] {
        let drafts = truth.allDrafts
        guard drafts.flatMap(\.writes).allSatisfy({ world.isSatisfiable($0.policy) }) else {
            return []
        }
        if drafts.contains(where: { truth.census(of: $0, offline: []).underReplicated > 0 }) {
            return ["a draft lacks redundancy"]
        }
        let merges = DraftMerge.due(in: drafts, of: truth, at: truth.logTime)
        return merges.isEmpty ? [] : ["a merge of a draft is pending"]
    }

    private func isCommit(_ upload: UploadID) -> Bool {
        truth.upload(upload)?.options.request?.commitsDraft == true
    }

    private func apply(requestsOf upload: UploadID, to tree: FileTree) -> FileTree {
        (requests.removeValue(forKey: upload) ?? []).reduce(tree) { tree, request in
            expect(request.isAllowed(in: tree), "a request was applied against its condition")
            applied.insert(request.id)
            return tree.applying(request.changes)
        }
    }

    private func expect(_ condition: Bool, _ finding: String) {
        if !condition { world.report(finding) }
    }
}
