import ClusterCore
import DatasetEditing
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

package struct PathMove: Sendable {
    package let from: EditPath
    package let to: EditPath

    package init(from: EditPath, to: EditPath) {
        self.from = from
        self.to = to
    }
}

/// Edits that go to a draft, as flattened changes with a payload that has all of their blocks.
extension DatasetEditor {
    /// Up to this many changes share a batch with other requests.
    private static let listedChangeLimit = 256
    private static let moveAttemptLimit = 8

    private static var now: Int64 { Int64(LogTime.wallClock().millisecondsSinceEpoch) }

    /// Whether a small edit, and a small write with a key, need no upload of their own.
    package func sharesUploads() async throws -> Bool {
        try await peer.driver.read(.committed) { $0.clusterVersion >= KeyedRequest.requiredVersion }
    }

    /// - Parameter flatten: Returns the changes with the given time, the same on every call.
    func writeToDraft(
        _ payload: Payload, as keyed: KeyedRequest?, in destination: EditDestination, _ mode: Mode,
        flatten: @escaping @Sendable (Int64) -> any ChangeSource
    ) async throws -> EditOutcome {
        let time = Self.now
        var source = flatten(time)
        var first: [PathChange] = []
        while first.count <= Self.listedChangeLimit, let change = try await source.next() {
            first.append(change)
        }
        let changes: DraftRequest.Changes =
            first.count <= Self.listedChangeLimit
            ? .list(first) : .stream { flatten(time) }
        return try await write(
            DraftRequest(changes, payload: payload), as: keyed, to: destination, mode)
    }

    func removeInDraft(_ paths: [EditPath], in destination: EditDestination, _ mode: Mode)
        async throws -> EditOutcome
    {
        let changes = Self.removals(of: paths, time: Self.now)
        return try await withDraftPayload(of: .emptyInline, in: destination, mode) {
            []
        } fill: { _ in
        } write: { payload, keyed in
            try await write(
                DraftRequest(.list(changes), payload: payload), as: keyed, to: destination, mode)
        }
    }

    /// Moves entries in one write. No move may affect a path of another.
    package func moveInDraft(_ moves: [PathMove], in destination: EditDestination, _ mode: Mode)
        async throws -> EditOutcome
    {
        for move in moves where move.from != move.to && move.from.contains(move.to) {
            throw EditError.moveIntoItself(from: move.from, to: move.to)
        }
        try Self.checkIndependent(moves.map { [$0.from, $0.to] })
        let sorted = moves.sorted { $0.to < $1.to }
        var attempt = 1
        while true {
            do {
                return try await attemptMoves(sorted, in: destination, mode)
            } catch DatasetEditError.sourceChanged where attempt < Self.moveAttemptLimit {
                attempt += 1
            } catch let refused as CommandRefused {
                guard case .baseUnavailable = refused.refusal else { throw refused }
                guard attempt < Self.moveAttemptLimit else {
                    throw DatasetEditError.sourceChanged(sorted[0].from)
                }
                attempt += 1
            }
        }
    }

    /// Refuses a list in which the paths of one item are at or below those of another.
    static func checkIndependent(_ items: [[EditPath]]) throws {
        let paths = items.enumerated().flatMap { item, paths in paths.map { ($0, item) } }
        var outer: (path: EditPath, item: Int)?
        for (path, item) in paths.sorted(by: <) {
            guard let known = outer, known.path.contains(path) else {
                outer = (path, item)
                continue
            }
            guard known.item == item else { throw EditError.overlappingEdits(known.path, path) }
        }
    }

    /// Lets the tags and headers that wait in drafts follow their files through a move of the version.
    ///
    /// An amendment applies only where its content is, so the copies take effect with the move.
    func copyPendingAmendments(_ from: EditPath, to: EditPath, in destination: EditDestination)
        async throws
    {
        let pending = try await peer.driver.read { state in
            state.dataset(writtenWith: destination.options).map { state.userDrafts(of: $0.id) }
                ?? []
        }
        let time = Self.now
        for draft in pending where from != to {
            var target = destination.inInternalDraft(draft.id.name)
            target.options.request?.cidOptions = draft.cidOptions
            try await drafts.reader.read(DraftAddress(target), linearizable: false) { snapshot in
                let view = snapshot.view
                let moved: @Sendable () -> any ChangeSource = {
                    MappedChanges(view.reader.changes(below: from, inRuns: view.runs)) { change in
                        guard change.isAmendment, let path = change.path.moved(from: from, to: to)
                        else { return nil }
                        return PathChange(
                            path, change.action, time: time, attributes: change.attributes)
                    }
                }
                guard try await moved().nonEmpty() != nil else { return }
                // A move that is refused must leave no copy behind.
                _ = try await move(from, to: to, in: destination, .dryRun)
                try await drafts.writer.write(DraftRequest(.stream(moved)), to: target)
            }
        }
    }

    /// Runs a write with a new payload.
    ///
    /// - Parameter sources: The layouts and writes that `fill` takes blocks from.
    func withDraftPayload(
        of root: CID, in destination: EditDestination, _ mode: Mode,
        holding sources: () async throws -> [UploadID],
        fill: (LayerBuilder) async throws -> Void,
        write: (Payload, KeyedRequest?) async throws -> EditOutcome
    ) async throws -> EditOutcome {
        guard !mode.isDryRun else { return try await write(.none, nil) }
        let id = try await nextUpload(for: mode)
        if let earlier = try await earlierOutcome(of: id) { return earlier }
        let layer = payloadLayer(id, holding: try await sources(), in: destination)
        return try await layer.ending {
            let keyed = mode.key == nil ? nil : KeyedRequest(upload: id, root: root)
            if keyed != nil, try await !sharesUploads() { try await layer.open() }
            try await fill(layer)
            return try await write(layer.payload(root: root), keyed)
        }
    }

    private func attemptMoves(
        _ moves: [PathMove], in destination: EditDestination, _ mode: Mode
    ) async throws -> EditOutcome {
        let time = Self.now
        let (base, writes, attributes) = try await peer.driver.read { state in
            let id = try DraftAddress(destination).dataset(in: state)?.id
            let draft = state.draft(writtenWith: destination.options)
            let version = id.flatMap { state.version(.latest, of: $0) }
            return (
                version.flatMap { state.record(of: $0) }, draft?.writes ?? [],
                version.map { AttributeBasis($0, isCurrent: true, in: state) }
            )
        }
        let holders = [base?.upload].compactMap(\.self) + writes.map(\.id)
        let makeView = { (content: DatasetReader) -> DraftView in
            var view = DraftView(
                root: base?.root, runs: writes.map(\.run), reader: self.drafts.reader.tree(content))
            view.attributes = attributes.map {
                StoredAttributes($0, in: self.drafts.reader.attributes)
            }
            return view
        }
        var view = makeView(
            try await reader.open(.emptyInline) { holders.flatMap($0.indexedLayers(of:)) })
        return try await withDraftPayload(of: .emptyInline, in: destination, mode) {
            holders
        } fill: { layer in
            let held = try await layer.heldReader(root: .emptyInline)
            view = makeView(held)
            try await Self.take(
                filesOf: ChangeMerge(view.flatten(moves, time: time)), from: held, to: layer)
        } write: { payload, keyed in
            var digests: [Int] = []
            for move in moves {
                guard let digest = try await view.digest(of: move.from) else {
                    throw EditError.missingPath(move.from)
                }
                digests.append(digest)
            }
            let removals = ChangeBatch(Self.removals(of: moves.map(\.from), time: time))
            var request = DraftRequest(
                .stream { [view] in
                    ChangeMerge([removals.source] + view.flatten(moves, time: time))
                }, payload: payload)
            // The removal must not take a write with it that has arrived in the meantime.
            request.condition = { [digests] snapshot in
                for (move, digest) in zip(moves, digests)
                where try await snapshot.view.digest(of: move.from) != digest {
                    throw DatasetEditError.sourceChanged(move.from)
                }
            }
            return try await write(request, as: keyed, to: destination, mode)
        }
    }

    private static func take(
        filesOf changes: any ChangeSource, from held: DatasetReader, to layer: LayerBuilder
    ) async throws {
        var (changes, files) = (changes, [CID]())
        while true {
            let change = try await changes.next()
            if case .put(let entry) = change?.action { files.append(entry.cid) }
            guard change == nil || files.count >= listedChangeLimit else { continue }
            try await layer.take(
                files, from: held, copyingShardsUpTo: EditAttempt.copiedShardByteLimit)
            files = []
            if change == nil { return }
        }
    }

    /// A parent that the draft only implies would vanish with its last entry, unlike in a version.
    private static func removals(of paths: [EditPath], time: Int64) -> [PathChange] {
        let parents = Set(paths.compactMap(\.parent)).filter { !$0.isRoot }
        return parents.map { PathChange($0, .directory(nil), time: time) }
            + paths.map { PathChange($0, .remove, time: time) }
    }

    /// A payload that is an upload has the ID of `keyed`, and records the result itself.
    private func write(
        _ request: DraftRequest, as keyed: KeyedRequest?, to destination: EditDestination,
        _ mode: Mode
    ) async throws -> EditOutcome {
        var request = request
        if request.payload.upload == nil { request.keyed = keyed }
        do {
            return try await write(request, to: destination, mode)
        } catch let refused as CommandRefused {
            guard let keyed, refused.refusal == .uploadExists(keyed.upload) else { throw refused }
            // A concurrent repetition of the request was faster.
            let earlier = try await peer.driver.read { state -> EditDocument? in
                guard case .committed(keyed.root, _) = state.upload(keyed.upload)?.phase else {
                    return nil
                }
                return state.editDocument(of: keyed.upload)
            }
            guard let earlier else { throw refused }
            return EditOutcome(document: earlier)
        }
    }

    private func write(_ request: DraftRequest, to destination: EditDestination, _ mode: Mode)
        async throws -> EditOutcome
    {
        var request = request
        request.countsEntries = true
        request.conditions = destination.conditions
        let result =
            mode.isDryRun
            ? try await drafts.writer.check(request, in: destination)
            : try await drafts.writer.write(request, to: destination)
        var document = EditDocument(
            dataset: destination.name, draft: destination.draft, changed: result.changeCount > 0)
        document.isDryRun = mode.isDryRun
        if !mode.isDryRun, document.changed {
            document.warning = try await peer.driver.read(.applied) { state in
                state.draft(writtenWith: destination.options).flatMap(state.spreadWarning(of:))
            }
        }
        if !mode.isDryRun {
            document.draftIdentity = try await peer.driver.read(.applied) { state -> Int? in
                guard let upload = result.upload else {
                    return state.draft(writtenWith: destination.options)?.identity
                }
                return state.draftIdentity(writtenBy: upload)
            }
        }
        (document.added, document.replaced) = (result.addedCount, result.replacedCount)
        document.removed = result.removedCount
        return EditOutcome(document: document)
    }

    /// Fails early if the draft that the destination names by ID has ended.
    package func checkDraftIdentity(of destination: EditDestination) async throws {
        guard let identity = destination.conditions.draftIdentity else { return }
        // Another peer may have just created the draft.
        for level in [ReadLevel.applied, .linearizable] {
            let draft = try await peer.driver.read(level) {
                $0.draft(writtenWith: destination.options)?.identity
            }
            if draft == identity { return }
        }
        throw DatasetEditError.draftEnded(dataset: destination.name, draft: destination.draft ?? "")
    }
}

extension DraftView {
    fileprivate func flatten(_ moves: [PathMove], time: Int64) -> [any ChangeSource] {
        moves.map { flatten($0.from, to: $0.to, time: time) }
    }

    /// Covers the names, content and attributes at and below a path. Valid only within this process.
    fileprivate func digest(of path: EditPath) async throws -> Int? {
        guard try await entry(at: path) != nil else { return nil }
        var changes = flatten(path, to: path, time: 0)
        var hasher = Hasher()
        while let change = try await changes.next() {
            hasher.combine(change.path)
            hasher.combine(change.attributes)
            if case .put(let entry) = change.action { hasher.combine(entry.cid) }
        }
        return hasher.finalize()
    }
}
