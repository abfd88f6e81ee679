import EditService
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// Lists, compares and discards drafts (RFC 0025).
struct DraftRoutes: Sendable {
    let catalog: CatalogRoutes

    private var editor: DatasetEditor { catalog.maker.editor }

    var routes: [Route] {
        [
            catalog.route(.get, APIPath.drafts, CatalogRoutes.readers, list),
            catalog.route(.get, APIPath.draftChanges, CatalogRoutes.readers, changes),
            catalog.route(.delete, APIPath.drafts, CatalogRoutes.writers, discard)
                .honouring([.ifMatch, .draftID]),
            catalog.route(.get, APIPath.draftShards, [.read], shards),
            DraftFilesRoute(catalog: catalog).route,
        ]
    }

    private func list(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .list)
        let token = call.token
        var named: Dataset?
        if let name = parameters.name { named = try await catalog.dataset(named: name, for: call) }
        let view = try await catalog.views.open()
        return try .lines(
            await view.read { [named] state in
                let owners = parameters.owner.map(state.ownerIDs)
                let drafts = named.map { state.drafts(of: $0.id) } ?? state.allDrafts
                return drafts.compactMap { draft -> DraftDocument? in
                    guard !draft.isInternal, let dataset = state.dataset(draft.id.dataset),
                        token?.maySee(name: dataset.name, owner: dataset.owner) != false,
                        owners?.contains(dataset.owner ?? PinsetState.noOwner) != false
                    else { return nil }
                    var document = DraftDocument(
                        draft, of: dataset, in: state, offline: view.offline)
                    document.isDefault =
                        catalog.defaultDraft.map { $0 == draft.id.name }
                        ?? (state.implicitDrafts(of: dataset.id).map(\.id) == [draft.id])
                    if catalog.isCommitScheduled(for: draft, in: state) {
                        document.isCommitScheduled = true
                    }
                    return document
                }.sorted {
                    ($0.dataset, $0.owner ?? "", $0.name) < ($1.dataset, $1.owner ?? "", $1.name)
                }
            })
    }

    private func changes(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .changes)
        let dataset = try await catalog.dataset(named: parameters.name ?? "", for: call)
        let draft = try await catalog.draft(named: parameters.draft, of: dataset)
        let address = DraftAddress(draft.id.name, of: dataset)
        return try .json(
            await editor.changes(in: address, after: parameters.after, limit: parameters.limit))
    }

    private func shards(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .content)
        let dataset = try await catalog.dataset(named: parameters.name ?? "", for: call)
        let draft = try await catalog.draft(named: parameters.draft, of: dataset)
        return try .json(await catalog.views.open().shardTable(of: draft, in: dataset))
    }

    private func discard(_ call: APICall) async throws -> Response {
        let parameters = try DraftParameters(parsing: call.query(), for: .discard)
        var named = call
        named.argument = parameters.name ?? ""
        let dataset = try await catalog.dataset(of: named, requiring: .change)
        try await catalog.checkOwnerIsNamed(of: dataset, in: named)
        let lost = try await catalog.driver.read { state in
            parameters.draft == DraftID.attributes
                ? state.attributeDraft(of: dataset.id, lostOnly: true) : nil
        }
        let draft =
            if let lost { lost } else {
                try await catalog.draft(named: parameters.draft, of: dataset)
            }
        if !draft.isTemporary {
            try Permission.remove.check(call.token, name: dataset.name, owner: dataset.owner)
        }
        let condition = try call.draftCondition(identity: parameters.draftIdentity)
        try condition?.check(draft.writes, of: draft.id.name, in: dataset.name)
        let view = try await catalog.views.open()
        let document = try await view.read { state in
            guard !state.modes.contains(.readOnly) else { throw UploadServiceError.readOnly }
            return DraftDocument(draft, of: dataset, in: state, offline: view.offline)
        }
        if draft.id.name == DraftID.objects {
            let (reader, address) = (editor.drafts.reader, DraftAddress(draft.id.name, of: dataset))
            try await reader.read(address, linearizable: false) {
                try await reader.attributes.announceDiscard(of: $0.draft, shownIn: $0.view)
            }
        }
        // The successor of a temporary draft may need the manage scope.
        if condition == nil && !draft.isTemporary || lost != nil {
            try await editor.drafts.writer.discard(draft.id)
        } else {
            try await discard(exactly: draft, of: dataset, if: condition)
        }
        return try .json(document)
    }

    /// Also takes the later writes that the condition admits, but no successor with the same name.
    private func discard(exactly seen: Draft, of dataset: Dataset, if condition: DraftCondition?)
        async throws
    {
        var draft = seen
        while true {
            do {
                return try await editor.drafts.writer.discard(
                    draft.id, ifSequence: draft.writes.last?.sequence)
            } catch let error as CommandRefused where error.refusal == .catalog(.draftChanged) {
                draft = try await catalog.draft(named: seen.id.name, of: dataset)
                guard draft.identity == seen.identity else {
                    throw DatasetEditError.otherDraft(dataset: dataset.name, draft: seen.id.name)
                }
                try condition?.check(draft.writes, of: seen.id.name, in: dataset.name)
            }
        }
    }
}

extension CatalogRoutes {
    /// The dataset that a query parameter names.
    func dataset(named name: String, for call: APICall, requiring permission: Permission? = nil)
        async throws -> Dataset
    {
        var named = call
        named.argument = name
        return try await dataset(of: named, requiring: permission)
    }

    /// - Parameters:
    ///   - given: `nil` selects `fallback`, or else the dataset's only draft that is not temporary.
    ///   - fallback: If it does not exist but others do, the caller may have meant one of them.
    func draft(named given: String?, default fallback: String? = nil, of dataset: Dataset)
        async throws -> Draft
    {
        let name = given ?? fallback
        let (drafts, userDrafts) = try await driver.read { state in
            let selected =
                name == nil
                ? state.implicitDrafts(of: dataset.id)
                : state.drafts(of: dataset.id).filter { $0.id.name == name }
            return (selected, state.userDrafts(of: dataset.id))
        }
        func askToSelect(among drafts: [Draft], _ description: String) -> String {
            let names = drafts.prefix(10).map(\.id.name).joined(separator: ", ")
            return "the dataset '\(dataset.name)' has \(description) (\(names)); select one with "
                + "--draft or ?draft="
        }
        guard drafts.count <= 1 else {
            throw Problem(.ambiguousReference, askToSelect(among: drafts, "\(drafts.count) drafts"))
        }
        if drafts.isEmpty, !userDrafts.isEmpty, name == nil || name == defaultDraft {
            let others = name.map { "no draft '\($0)', only others" } ?? "only temporary drafts"
            let code: ErrorCode = name == given ? .draftNotFound : .ambiguousReference
            throw Problem(code, askToSelect(among: userDrafts, others))
        }
        guard let draft = drafts.first else {
            throw DatasetEditError.noDraft(
                dataset: dataset.name, draft: name.map { String($0.prefix(255)) })
        }
        return draft
    }
}

extension PinsetState {
    /// The drafts that a request without a draft's name can mean. A temporary draft is the
    /// unfinished work of the job that knows its name.
    fileprivate func implicitDrafts(of dataset: DatasetID) -> [Draft] {
        userDrafts(of: dataset).filter { !$0.isTemporary }
    }
}

extension DraftDocument {
    fileprivate init(
        _ draft: Draft, of dataset: Dataset, in state: PinsetState, offline: Set<PeerID>
    ) {
        self.init(
            name: draft.id.name, dataset: dataset.name,
            created: WallTime(milliseconds: draft.createdAt.millisecondsSinceEpoch),
            updated: WallTime(milliseconds: draft.updatedAt.millisecondsSinceEpoch),
            health: state.census(of: draft, offline: offline).health.rawValue)
        id = draft.identity
        etag = DraftCondition.tag(of: draft.writes)
        isTemporary = draft.isTemporary ? true : nil
        owner = dataset.owner
        ownerName = dataset.owner.flatMap(state.ownerName)
        changes = draft.writes.reduce(0) { $0 + $1.changeCount }
        bytes = UInt64(clamping: draft.writes.reduce(Int128(0)) { $0 + Int128($1.byteCount) })
    }
}
