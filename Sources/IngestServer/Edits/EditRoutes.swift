import DatasetEditing
import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Edits without content, and commits of drafts (RFC 0025).
struct EditRoutes: Sendable {
    let catalog: CatalogRoutes

    private var maker: UploadMaker { catalog.maker }
    private var editor: DatasetEditor { maker.editor }

    var routes: [Route] {
        let edits = EditParameters.Kind.allCases.map { kind in
            catalog.route(.post, kind.route, [.ingest]) { try .json(await perform(kind, $0)) }
                .honouring(kind.safeguards)
        }
        return edits + [
            catalog.route(.get, APIPath.editTarget, CatalogRoutes.readers.union([.import])) {
                try .json(await describeTarget($0))
            }
        ]
    }

    private func perform(_ kind: EditParameters.Kind, _ call: APICall) async throws -> EditDocument
    {
        let parameters = try await EditParameters(parsing: call.queryAndForm(), for: kind)
        guard !parameters.isDryRun else {
            ClientConnection.current?.allowCancellation()
            return try await apply(parameters, .dryRun, for: call)
        }
        guard let key = try IdempotencyKey(call.request)?.editKey(for: parameters, by: call.token)
        else { return try await apply(parameters, .apply, for: call) }
        do {
            return try await apply(parameters, .applyOnce(key), for: call)
        } catch {
            // The earlier success may be the reason, e.g. because it removed the draft.
            guard call.token?.admits(name: parameters.name) != false,
                let earlier = try await editor.earlierResult(of: key)
            else { throw error }
            return earlier
        }
    }

    private func apply(_ given: EditParameters, _ mode: DatasetEditor.Mode, for call: APICall)
        async throws -> EditDocument
    {
        var parameters = given
        var resolved: Dataset?
        // Like an upload, a copy can create the caller's own dataset.
        if given.operation.kind != .copy || given.owner != nil {
            let dataset = try await dataset(editedBy: given, for: call)
            resolved = dataset
            if given.operation == .commit, given.draftIdentity == nil {
                parameters.draft = given.draft ?? catalog.defaultDraft
                parameters.draft =
                    try await hasOnlyAmendment(dataset, for: parameters)
                    ? nil
                    : try await catalog.draft(
                        named: given.draft, default: catalog.defaultDraft, of: dataset
                    ).id.name
            }
        }
        func destination(defaultCIDOptions: String? = nil) async throws -> EditDestination {
            try await maker.destination(
                for: parameters, by: call.token, in: resolved, defaultCIDOptions: defaultCIDOptions)
        }
        switch given.operation {
        case .remove(let named):
            let paths = try named.map(EditPath.init)
            var destination = try await destination()
            try call.addEntryConditions(to: &destination, taking: paths)
            return try await editor.remove(paths, in: destination, mode).document
        case .move:
            var destination = try await destination()
            var moves: [PathMove] = []
            for case .move(let from, let to) in [given.operation] + given.others {
                let path = try EditPath(to.destination(ofEntryNamed: from.components.last))
                try call.addEntryConditions(
                    to: &destination, taking: [EditPath(from)], writing: path)
                moves.append(PathMove(from: try EditPath(from), to: path))
            }
            guard moves.count == 1 else {
                return try await editor.moveInDraft(moves, in: destination, mode).document
            }
            return try await editor.move(moves[0].from, to: moves[0].to, in: destination, mode)
                .document
        case .copy:
            var copies: [(source: CopySource, to: EditPath)] = []
            for case .copy(let reference, let owner, let to) in [given.operation] + given.others {
                let found = try await resolve(reference, owner: owner, for: call)
                let source = try await editor.copySource(found, for: call.token)
                copies.append((source, try EditPath(to.destination(ofEntryNamed: source.name))))
            }
            var destination = try await destination(
                defaultCIDOptions: given.profile == nil ? copies[0].source.cidOptions : nil)
            for copy in copies { try call.addEntryConditions(to: &destination, writing: copy.to) }
            let outcome =
                try await copies.count == 1
                ? editor.copy(copies[0].source, to: copies[0].to, in: destination, mode)
                : editor.copyToDraft(copies, in: destination, mode)
            return try await addingNameWarnings(to: outcome, in: destination, for: call)
        case .commit:
            var destination = try await destination()
            destination.options.request?.isNewVersion = given.isNewVersion
            let seen = try call.draftCondition(identity: given.draftIdentity)
            guard destination.draft != nil else {
                try seen?.check([], of: given.draft ?? catalog.defaultDraft ?? "", in: given.name)
                return try await editor.versionAmendment(destination, mode).document
            }
            let outcome = try await editor.commit(
                destination, skippingLost: given.skipsLost, mode, expecting: seen,
                replacing: given.overwrites ? .anything : .eachWrite)
            return try await addingNameWarnings(to: outcome, in: destination, for: call)
        }
    }

    /// A dataset that has only had a draft is deleted with it.
    private func dataset(editedBy edit: EditParameters, for call: APICall) async throws -> Dataset {
        do {
            return try await catalog.dataset(named: edit.name, for: call, requiring: .change)
        } catch let problem as Problem
            where problem.code == .pinNotFound && edit.draftIdentity != nil
        {
            throw DatasetEditError.draftEnded(dataset: edit.name, draft: edit.draft ?? "")
        }
    }

    private func addingNameWarnings(
        to outcome: EditOutcome, in destination: EditDestination, for call: APICall
    ) async throws -> EditDocument {
        try await catalog.driver.read(.applied) { [token = call.token] in
            $0.addingNameWarnings(to: outcome.document, owner: destination.owner, for: token)
        }
    }

    /// Whether `new-version` has no draft to commit, but attributes that an earlier commit has changed.
    private func hasOnlyAmendment(_ dataset: Dataset, for request: EditParameters) async throws
        -> Bool
    {
        guard request.isNewVersion else { return false }
        return try await catalog.driver.read { state in
            !state.userDrafts(of: dataset.id).contains { request.draft ?? $0.id.name == $0.id.name }
                && state.version(.latest, of: dataset.id)?.version?.amendedAttributes != nil
        }
    }

    private func resolve(_ reference: String, owner: String?, for call: APICall) async throws
        -> Resolution
    {
        var context = try RootResolver.Context(call, isWrite: true)
        (context.owner, context.usesReleasedCodes) = (owner, false)
        return try await catalog.resolver.resolve(reference, allowingPath: true, context)
    }

    private func describeTarget(_ call: APICall) async throws -> EditTargetDocument {
        let parameters = try EditTargetParameters(parsing: call.query())
        let token = call.token
        let selected = parameters.isOwn ? token?.owner ?? PinsetState.noOwner : parameters.owner
        let (location, dataset) = try await catalog.driver.read { state in
            func find(_ name: String) throws -> Dataset? {
                do throws(ReferenceError) {
                    return try state.resolveDataset(name, owner: selected, for: token)
                } catch {
                    if error == .unknown { return nil }
                    throw Problem(error, resolving: name, owner: selected)
                }
            }
            func isOwn(_ name: String) -> Bool {
                guard case .success(let dataset?) = Result(catching: { try find(name) }) else {
                    return false
                }
                return dataset.owner == token?.owner
            }
            func split(_ text: String) throws -> DatasetLocation {
                do throws(DatasetLocation.Failure) {
                    let location = try DatasetLocation(text, isDataset: isOwn)
                    if isOwn(location.name) { return location }
                } catch {
                    // Another owner's dataset may have a name that looks like a URL.
                    guard case .url = error else { throw error }
                }
                // A name with several owners is a dataset. The error follows below.
                return try DatasetLocation(text) { name in Result { try find(name) }.isDataset }
            }
            let location =
                switch parameters.subject {
                case .location(let location): location
                case .reference(let text): try split(text)
                }
            return (location, try find(location.name))
        }
        func describe(_ location: DatasetLocation, in dataset: Dataset) async throws
            -> EditTargetDocument
        {
            try await editor.describe(location, in: dataset, draft: parameters.draft)
        }
        if let dataset { return try await describe(location, in: dataset) }
        if case .reference = parameters.subject,
            let target = try await catalog.unmarkedTarget(
                of: location, owner: selected, for: token, describe: describe)
        {
            return target
        }
        return EditTargetDocument(location, exists: false)
    }
}

extension EditParameters.Kind {
    fileprivate var safeguards: Route.Safeguards {
        switch self {
        case .remove, .commit: [.ifVersion, .draftID, .ifMatch]
        case .move: [.ifVersion, .draftID, .ifMatch, .ifNoneMatch]
        case .copy: [.ifVersion, .draftID, .ifNoneMatch]
        }
    }
}

extension Result where Success == Dataset? {
    fileprivate var isDataset: Bool { if case .success(nil) = self { false } else { true } }
}
