import ClusterCore
import DatasetEditing
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Spill
import Synchronization

package struct EditOutcome: Sendable {
    package var document: EditDocument
    /// `nil` for a write to a draft, and for a request that had been applied before.
    package var root: TreeEntry?
}

/// Changes paths of a dataset, as a new version or in the draft that the destination names
/// (RFC 0025). The caller has authorized the destination and the source.
package final class DatasetEditor: Sendable {
    package enum Mode: Sendable {
        case apply
        /// Returns the earlier result if the request has been applied already.
        case applyOnce(EditKey)
        case dryRun

        var isDryRun: Bool { if case .dryRun = self { true } else { false } }
        var key: EditKey? { if case .applyOnce(let key) = self { key } else { nil } }
    }

    private static let logTimeout = Duration.seconds(5)

    let peer: CommitEnvironment
    let reader: BlockReader
    package let drafts: DraftServices
    private let locks = DatasetLocks()
    /// By stack, the lost shards whose nodes it has copies of. That saves later edits the walk.
    /// A lock, because edits of different datasets run concurrently.
    let restoredShards = Mutex(RecentValues<UploadID, Set<CID>>(capacity: 256))

    package init(peer: CommitEnvironment, reader: BlockReader, drafts: DraftServices) {
        self.peer = peer
        self.reader = reader
        self.drafts = drafts
    }

    package var publisher: VersionPublisher { VersionPublisher(drafts.reader) }

    // MARK: Operations

    /// Makes the root of a payload the entry at a path. A directory merges with an existing one.
    ///
    /// - Parameters:
    ///   - totals: The files below a directory, if the caller has counted them.
    ///   - reusedByteCount: What the payload's upload took from its base.
    ///   - layers: Those of that base, if the payload does not list these blocks. Not for a draft.
    package func put(
        _ root: CID, totals: (fileCount: Int, byteCount: UInt64)?, from payload: Payload,
        reusedByteCount: Int = 0, omittingBlocksOf layers: [IndexedLayer] = [], at path: EditPath,
        in destination: EditDestination, on terms: PutTerms = PutTerms()
    ) async throws -> EditOutcome {
        try destination.checkCIDOptions(of: root, recorded: nil)
        let tree = try await tree(of: payload, over: layers)
        var entry = try await tree.entry(root)
        if entry.kind == .directory, let totals {
            (entry.fileCount, entry.fileByteCount) = totals
        } else if destination.draft == nil, layers.isEmpty {
            // Otherwise the edit counts only the files that differ.
            entry = try await tree.counting(entry)
        }
        let edit = TreeEdit(
            operation: .put(entry, at: path), payload: payload, reusedByteCount: reusedByteCount,
            omittedLayers: layers.map(\.id), terms: terms)
        let keyed = terms.keyedUpload.map { KeyedRequest(upload: $0, root: root) }
        var outcome =
            destination.draft == nil
            ? try await apply(edit, to: destination, .apply)
            : try await writeToDraft(payload, as: keyed, in: destination, .apply) { [entry] in
                tree.flatten(entry, at: path, time: $0)
            }
        outcome.document.entry = root.description
        return outcome
    }

    package func remove(_ paths: [EditPath], in destination: EditDestination, _ mode: Mode = .apply)
        async throws -> EditOutcome
    {
        var outermost: [EditPath] = []
        for path in paths.sorted() where outermost.last?.contains(path) != true {
            outermost.append(path)
        }
        var removal = destination.asRemoval
        guard destination.draft == nil else {
            return try await removeInDraft(outermost, in: removal, mode)
        }
        removal.quotaByteCount = try await overdraft(of: destination)
        return try await apply(TreeEdit(operation: .remove(outermost)), to: removal, mode)
    }

    package func move(
        _ from: EditPath, to: EditPath, in destination: EditDestination, _ mode: Mode = .apply
    ) async throws -> EditOutcome {
        guard destination.draft == nil else {
            return try await moveInDraft([PathMove(from: from, to: to)], in: destination, mode)
        }
        if !mode.isDryRun { try await copyPendingAmendments(from, to: to, in: destination) }
        return try await apply(
            TreeEdit(operation: .move(from: from, to: to)), to: destination, mode)
    }

    /// Makes a version of what the dataset shows, which has the root of the newest one.
    package func versionAmendment(_ destination: EditDestination, _ mode: Mode) async throws
        -> EditOutcome
    {
        try await apply(TreeEdit(operation: .remove([])), to: destination, mode)
    }

    /// Makes a version from the writes that the destination's draft has now. Later ones stay in it.
    ///
    /// - Parameters:
    ///   - skippingLost: Drops the writes whose list of changes has no intact copy.
    ///   - mayChangeKinds: Whether files and directories replace each other.
    ///   - selection: Derives the changes to apply from the draft's, the same on every call. They
    ///     put only files of the draft.
    package func commit(
        _ destination: EditDestination, skippingLost: Bool = false, _ mode: Mode = .apply,
        mayChangeKinds: Bool = true, expecting draft: DraftCondition? = nil,
        replacing basis: CommitBasis = .eachWrite,
        selection: @escaping @Sendable (any ChangeSource) -> any ChangeSource = { $0 }
    ) async throws -> EditOutcome {
        var committing = destination
        committing.options.request?.commitsDraft = true
        committing.quotaByteCount = try await overdraft(of: destination)
        let edit = TreeEdit(
            operation: .commit(skipsLost: skippingLost), selection: selection,
            mayChangeKinds: mayChangeKinds, expectedDraft: draft, commitBasis: basis)
        return try await apply(edit, to: committing, mode)
    }

    /// The result of a request that has been applied, for as long as the state remembers it.
    package func earlierResult(of key: EditKey) async throws -> EditDocument? {
        try await peer.driver.read { $0.editDocument(of: try key.currentUpload(in: $0)) }
    }

    /// Whether the owner is too far beyond the quota for a commit.
    package func isOverdrawn(_ destination: EditDestination) async throws -> Bool {
        guard let owner = destination.owner, let limit = try await overdraft(of: destination)
        else { return false }
        return try await peer.driver.read { $0.charge(ofOwner: owner).byteCount >= limit }
    }

    /// The quota for a version that adds no content, which an owner needs in order to free space.
    ///
    /// Each such version stores directory nodes, so there is a limit. It does not apply once the
    /// dataset has been pruned to one version, because the owner could do nothing more.
    private func overdraft(of destination: EditDestination) async throws -> Int? {
        guard let quota = destination.quotaByteCount else { return nil }
        let versionCount = try await peer.driver.read { state in
            state.dataset(writtenWith: destination.options).map {
                state.versionCount(of: $0.id).live
            }
        }
        return versionCount ?? 0 > 1 ? Int(clamping: 2 * Int128(quota) + (1 << 20)) : nil
    }

    // MARK: Attempts

    func apply(_ edit: TreeEdit, to destination: EditDestination, _ mode: Mode) async throws
        -> EditOutcome
    {
        var destination = destination
        destination.options.sources =
            (edit.payload.upload.map { [$0.upload] } ?? []) + edit.omittedLayers
        if mode.isDryRun { return try await runAttempts(of: edit, to: destination, mode) }
        let outcome = try await locks.withLock(of: destination) {
            try await runAttempts(of: edit, to: destination, mode)
        }
        // The next edit stores its shard meanwhile.
        if let root = outcome.root { try await peer.recorder.record(root.cid) }
        return outcome
    }

    private func runAttempts(of edit: TreeEdit, to destination: EditDestination, _ mode: Mode)
        async throws -> EditOutcome
    {
        var machine = EditMachine(
            options: destination.options, intent: destination.intent, seed: .random(in: 0 ... .max),
            isDryRun: mode.isDryRun)
        var hasMetDamage = false
        while true {
            let id = try await nextUpload(for: mode)
            if let earlier = try await earlierOutcome(of: id) { return earlier }
            if let keyed = edit.keyedUpload { try await checkUnused(keyed) }
            let step: EditMachine.Step
            (machine, step) = try await next(of: machine)
            switch step {
            case .wait(let delay): try await Task.sleep(for: delay)
            case .noDraft:
                throw DatasetEditError.noDraft(dataset: destination.name, draft: destination.draft)
            case .attempt(let basis):
                // The state accepts the commit only while the draft has these writes.
                try edit.expectedDraft?.check(
                    basis.writes, of: destination.draft ?? "", in: destination.name)
                do {
                    var attempt = try await attempt(edit, on: basis, to: destination)
                    attempt.prefersStack = hasMetDamage
                    attempt.sharesUploads = try await sharesUploads()
                    if hasMetDamage { try await attempt.checkRuns() }
                    return try await run(attempt, as: id, mode)
                } catch  where error.isDamage && !hasMetDamage {
                    hasMetDamage = true
                } catch let refused as CommandRefused {
                    if case .shardNotReusable(let shard) = refused.refusal {
                        throw DatasetEditError.shardUnavailable(shard)
                    }
                    guard let delay = machine.retryDelay(after: refused.refusal) else {
                        throw refused
                    }
                    try await Task.sleep(for: delay)
                }
            }
        }
    }

    private func attempt(
        _ edit: TreeEdit, on given: EditMachine.Attempt, to destination: EditDestination
    ) async throws -> EditAttempt {
        var (basis, destination) = (given, destination)
        // Another writer may have replaced the dataset since the options were chosen.
        if let version = basis.version, basis.writes.isEmpty {
            try destination.checkCIDOptions(of: version.root, recorded: version.version?.cidOptions)
        } else if let version = basis.version {
            let options = try await cidOptions(committing: destination, over: version)
            destination.options.request?.cidOptions = options
            basis.options.request?.cidOptions = options
        }
        return EditAttempt(edit: edit, basis: basis, destination: destination, editor: self)
    }

    private func next(of machine: EditMachine) async throws -> (EditMachine, EditMachine.Step) {
        try await peer.driver.read { state in
            var machine = machine
            do throws(Refusal) {
                let step = try machine.next(in: state)
                return (machine, step)
            } catch {
                throw CommandRefused(refusal: error)
            }
        }
    }

    private func run(_ attempt: EditAttempt, as id: UploadID, _ mode: Mode) async throws
        -> EditOutcome
    {
        let (destination, version) = (attempt.destination, attempt.basis.version)
        let (result, upload): (EditResult, UploadID?)
        if mode.isDryRun {
            (result, upload) = (try await attempt.preview(), nil)
        } else {
            let keyed = mode.key == nil ? attempt.edit.keyedUpload : id
            (result, upload) = try await attempt.commit(as: id, keyedAs: keyed)
        }
        var document = EditDocument(
            dataset: attempt.basis.options.name, draft: destination.draft,
            changed: result.root.cid != version?.root
                || destination.options.request?.isNewVersion == true)
        if !document.changed { document.version = version?.version?.number }
        if let upload, let committed = try await earlierOutcome(of: upload) {
            document = committed.document
        }
        document.root = result.root.cid.description
        document.isDryRun = mode.isDryRun
        if !mode.isDryRun, document.changed {
            document.warning = try await peer.driver.read(.applied) {
                $0.spreadWarning(ofRoot: result.root.cid)
            }
        }
        if !mode.isDryRun, !document.changed, let version {
            let current = try await peer.driver.read { $0.claim(version.id)?.currentAttributes?.id }
            if current != version.currentAttributes?.id { document.amended = true }
        }
        if attempt.skippedChangeCount > 0 { document.skipped = attempt.skippedChangeCount }
        (document.added, document.replaced) = (result.addedCount, result.replacedCount)
        document.removed = result.removedCount
        return EditOutcome(document: document, root: result.root)
    }

    /// Catches up, and returns an ID that is unused or belongs to the request's earlier success.
    package func nextUpload(for mode: Mode) async throws -> UploadID {
        guard await peer.driver.catchUp(within: Self.logTimeout) else {
            try Task.checkCancellation()
            throw DatasetEditError.logUnreachable
        }
        guard let key = mode.key else { return .random() }
        while true {
            let (id, isOpen) = try await peer.driver.read { state in
                let id = try key.currentUpload(in: state)
                return (id, state.upload(id)?.isOpen == true)
            }
            guard isOpen else { return id }
            do {
                // The client has given up on that request, and its peer may have failed.
                try await peer.driver.perform(.abortUpload(id, reason: "the request was repeated"))
            } catch let refused as CommandRefused {
                guard case .uploadEnded = refused.refusal else { throw refused }
            }
        }
    }

    /// The caller then responds with the result of the repetition that was faster.
    private func checkUnused(_ keyed: UploadID) async throws {
        guard try await peer.driver.read(.applied, { $0.isTaken(keyed) }) else { return }
        throw CommandRefused(refusal: .uploadExists(keyed))
    }

    func earlierOutcome(of id: UploadID) async throws -> EditOutcome? {
        try await peer.driver.read { $0.editDocument(of: id).map { EditOutcome(document: $0) } }
    }

    // MARK: Reading

    func tree(_ blocks: OverlaidBlocks) -> TreeReader {
        var tree = TreeReader(blocks, cache: drafts.reader.cache)
        tree.toleratesLoss = true
        return tree
    }

    private func tree(of payload: Payload, over base: [IndexedLayer]) async throws -> TreeReader {
        guard let sealed = payload.upload, sealed.shardCount > 0 || !base.isEmpty else {
            return tree(OverlaidBlocks(payload, over: []))
        }
        let own = sealed.shardCount > 0 ? [IndexedLayer(id: sealed.upload, root: sealed.root)] : []
        return drafts.reader.tree(try await reader.open(sealed.root, layers: base + own))
    }
}
