import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage
import UploadService

/// Datasets as objects, and the resolution of references (RFC 0024).
package struct CatalogRoutes: Sendable {
    typealias Handler = @Sendable (APICall, CatalogParameters) async throws -> Response

    static let readers: Set<AccessScope> = [.read, .ingest, .manage]
    static let writers: Set<AccessScope> = [.ingest, .manage]

    let editor: ClaimEditor
    let resolver: RootResolver
    let views: StateViews
    let maker: UploadMaker
    /// The setting `locks.max`.
    let lockLimit: Duration
    /// The setting `api.default-draft`.
    let defaultDraft: String?
    /// Between the checks for automatic commits.
    let commitInterval: Duration

    package var driver: any ReplicatedState { editor.driver }

    var routes: [Route] {
        let path = "/catalog/{name}"
        return versionRoutes + attributeRoutes + lockRoutes + [
            permissionRoute,
            Route(
                .get, "/resolve", scopes: Self.readers, freshness: .local, traits: .filtersByToken
            ) { try .json(await resolve($0)) },
            route(
                .get, "/catalog", Self.readers, accepting: ["removed", "limit", "after", "usage"],
                list),
            route(.get, path, Self.readers, accepting: ["own", "usage"]) { call, parameters in
                try await entry(
                    of: dataset(of: call, isOwn: parameters.isOwn),
                    showsUsage: parameters.showsUsage)
            },
            route(.post, path, Self.writers, setPolicy),
            route(.delete, path, [.manage], accepting: ["keep-for", "if-version"], remove)
                .honouring([.ifMatch, .ifVersion]),
            route(.post, path + "/rename", Self.writers, accepting: ["to"], rename),
            route(.post, path + "/transfer", [.admin], accepting: ["to"], transfer),
            route(.post, path + "/restore", Self.writers, accepting: [], restore),
        ]
    }

    func route(
        _ method: HTTPRequest.Method, _ path: String, _ scopes: Set<AccessScope>,
        accepting names: [String], _ handler: @escaping Handler
    ) -> Route {
        route(method, path, scopes) { call in
            try await handler(call, CatalogParameters(parsing: call.query(), accepting: names))
        }
    }

    /// A write never resolves a name from stale state.
    package func route(
        _ method: HTTPRequest.Method, _ path: String, _ scopes: Set<AccessScope>,
        _ handler: @escaping @Sendable (APICall) async throws -> Response
    ) -> Route {
        let isRead = method == .get
        return Route(
            method, path, scopes: scopes, freshness: isRead ? .current : .local,
            traits: isRead ? .filtersByToken : [.filtersByToken, .audited]
        ) { call in
            guard isRead ? true : await driver.catchUp(within: .seconds(2)) else {
                throw Problem(
                    .unavailable,
                    "cannot change the dataset: the replicated log is unreachable; check that etcd "
                        + "has quorum, and retry", retryAfterSeconds: 5)
            }
            return try await handler(call)
        }
    }

    /// The dataset that a call names. One that the token may not see does not exist.
    func dataset(of call: APICall, requiring permission: Permission? = nil, isOwn: Bool = false)
        async throws -> Dataset
    {
        let (name, token) = (call.argument, call.token)
        let owner = isOwn ? token?.owner ?? PinsetState.noOwner : try call.selectedOwner()
        do {
            let dataset = try await driver.read {
                try $0.resolveDataset(name, owner: owner, for: token)
            }
            try permission?.check(token, name: dataset.name, owner: dataset.owner)
            return dataset
        } catch let error as ReferenceError {
            if error == .unknown, !isOwn {
                try await checkIsNoVersion(name, owner: owner, for: token)
            }
            throw Problem(error, resolving: name, owner: owner)
        }
    }

    // MARK: Reading

    private func resolve(_ call: APICall) async throws -> ResolutionDocument {
        let parameters = try CatalogParameters(
            parsing: call.query(), accepting: ["ref", "path", "scope"])
        guard let reference = parameters.reference else {
            throw Problem(.badParameter, "ref is missing; specify a CID, NAME or NAME@VERSION")
        }
        let scope: VersionScope =
            switch parameters.scope {
            case .pinned: .pinned
            case .removedFirst: .removedFirst
            case .any: .pinnedOrRemoved
            }
        var context = try RootResolver.Context(call, in: scope)
        context.usesReleasedCodes = false
        return try await describe(reference, allowingPath: parameters.allowsPath, context)
    }

    private func list(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response {
        let (token, selected) = (call.token, try call.selectedOwner())
        let cursor = try parameters.after.map { try DatasetCursor(text: $0) }
        let view = try await views.open()
        let found = try await view.read { state in
            let own = token?.scopes.isDisjoint(with: [.read, .admin]) == true ? token?.owner : nil
            let owner = selected.flatMap { state.ownerIDs(matching: $0).first } ?? own
            return state.datasets(ofOwner: owner, after: cursor, limit: parameters.limit + 1) {
                let (live, removed) = state.versionCount(of: $0.id)
                // A failed import keeps what it has fetched in a draft.
                let isInUse =
                    live > 0
                    || state.drafts(of: $0.id).contains { !$0.isInternal || $0.id.isImport }
                return (parameters.isRemoved ? removed > 0 || !isInUse : isInUse)
                    && token?.maySee(name: $0.name, owner: $0.owner) != false
            }
        }
        let page = Array(found.prefix(parameters.limit))
        var entries = try await view.assess(page) { CatalogEntry($0, in: $2, with: &$1) }
        for index in entries.indices where parameters.showsUsage {
            entries[index].usage = try await CatalogEntry.Usage(of: page[index].id, in: view)
        }
        var response = try Response.lines(entries)
        if found.count > page.count {
            response.headers[.nextPage] = page.last.map { DatasetCursor($0).text }
        }
        return response
    }

    /// Responds with the present state of a dataset.
    private func entry(of dataset: Dataset, showsUsage: Bool = false) async throws -> Response {
        let view = try await views.open()
        var (entry, newest) = try await view.read { state in
            var assessor = RootAssessor(offline: view.offline)
            let entry = CatalogEntry(
                state.dataset(dataset.id) ?? dataset, in: state, with: &assessor)
            return (entry, state.version(.latest, of: dataset.id)?.id)
        }
        if let pin = entry.latest?.pin {
            entry.latest?.pin = try await views.monitor.addingVerification(to: pin, of: newest)
        }
        if showsUsage { entry.usage = try await CatalogEntry.Usage(of: dataset.id, in: view) }
        return try .json(entry)
    }

    // MARK: Changing

    private func setPolicy(_ call: APICall) async throws -> Response {
        let parameters = try DatasetParameters(parsing: call.query(), now: .now)
        let setsRetention = parameters.removesRetention || !parameters.retention.isEmpty
        let needsManage = setsRetention || parameters.lockFor != nil || parameters.undoWindow != nil
        let dataset = try await dataset(of: call, requiring: needsManage ? .remove : .change)
        var change = DatasetChange()
        change.pin = try await editor.change(from: parameters.update)
        if call.token?.mayLowerRedundancy == false,
            change.pin.setsRedundancy || change.pin.allocations != nil
        {
            change.keepsRedundancy = try await driver.read { $0.refusesLowering }
        }
        change.shardLimitByteCount = parameters.shardByteLimit
        change.compresses = parameters.compress
        if let compresses = change.compresses {
            if compresses { try BlockCodec.checkAvailable() }
        }
        change.autoCommitDelay = parameters.autoCommitDelay
        change.lockDuration = try await lockDuration(parameters.lockFor)
        if let window = parameters.undoWindow {
            try editor.checkUndoWindow(.milliseconds(window), for: call.token)
            change.undoWindow = window
        }
        if setsRetention {
            change.retention =
                parameters.removesRetention
                ? Retention() : dataset.policy.retention.overridden(by: parameters.retention)
        }
        return try await perform(
            .changeDataset(dataset.id, change), on: dataset, growingBy: change.pin, for: call)
    }

    private func rename(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response {
        guard let name = parameters.destination else {
            throw Problem(.badParameter, "to is missing; specify the new name")
        }
        var change = PinChange()
        change.name = try PinParameters(parsing: [QueryItem(name: "name", value: name)], now: .now)
            .name
        let dataset = try await dataset(of: call, requiring: .change)
        let isLocked = try await driver.read { $0.usesLocks(dataset) }
        if isLocked,
            !Permission.remove.isGranted(to: call.token, name: dataset.name, owner: dataset.owner)
        {
            throw Problem(
                .forbidden,
                "cannot rename the dataset '\(dataset.name)': it has locked versions or locks new "
                    + "ones, so this requires the manage or admin scope")
        }
        // An empty dataset with the new name is deleted.
        let forgetsHistory = try await driver.read { state in
            state.dataset(named: name, owner: dataset.owner).map {
                $0.id != dataset.id && $0.hasHistory && state.versionCount(of: $0.id) == (0, 0)
            } ?? false
        }
        let permission: Permission = forgetsHistory ? .remove : .change
        try permission.check(call.token, name: name, owner: dataset.owner)
        return try await perform(
            .renameDataset(dataset.id, name), on: dataset, growingBy: change, for: call)
    }

    private func transfer(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response
    {
        guard let recipient = parameters.destination else {
            throw Problem(.badParameter, "to is missing; specify the name or ID of the new owner")
        }
        let dataset = try await dataset(of: call)
        let owner = try await existingOwner(recipient, for: call)
        return try await perform(.transferDataset(dataset.id, owner: owner), on: dataset, for: call)
    }

    /// The ID of an owner that has or had a token; `nil` for `PinsetState.noOwner`.
    func existingOwner(_ text: String, for call: APICall) async throws -> String? {
        if text == PinsetState.noOwner { return nil }
        let (id, isRecorded) = try await driver.read { state in
            let id = state.ownerIDs(matching: text).first ?? text
            return (id, state.owner(id) != nil || state.token(id: id) != nil)
        }
        if isRecorded { return id }
        // A token from a token file has no record unless it names its owner.
        if call.token != nil, try await !editor.owners.isRevoked(token: id) { return id }
        throw Problem(
            .notFound,
            "no owner has the name or ID '\(text.prefix(255))'; `ingest-cli tokens ls` lists them")
    }

    private func remove(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response {
        let end = try await editor.end(ofUndoWindow: editor.undoWindow(of: call), for: call.token)
        let dataset = try await datasetToRemove(call)
        let claims = try await editor.allVersions(of: dataset).filter { $0.isLive || end == nil }
        let documents = try await documents(of: claims).map { $0.removed(until: end) }
        try await performRemoval(
            .removeDataset(dataset.id, until: end), of: claims, in: dataset, for: call, parameters)
        return try .lines(documents)
    }

    func datasetToRemove(_ call: APICall) async throws -> Dataset {
        let dataset = try await dataset(of: call, requiring: .remove)
        try await checkOwnerIsNamed(of: dataset, in: call)
        return dataset
    }

    func checkOwnerIsNamed(of dataset: Dataset, in call: APICall) async throws {
        try await driver.read { try RemovalReach.checkOwnerIsNamed(of: dataset, in: call, $0) }
    }

    private func restore(_ call: APICall, _: CatalogParameters) async throws -> Response {
        let dataset = try await dataset(of: call, requiring: .change)
        let claims = ClaimEditor.lastRemoved(among: try await editor.allVersions(of: dataset))
        try await editor.restore(claims, by: call.caller)
        return try .lines(await documents(of: claims))
    }

    private func perform(
        _ command: CatalogCommand, on dataset: Dataset, growingBy change: PinChange = PinChange(),
        for call: APICall
    ) async throws -> Response {
        try await editor.perform(command, on: dataset, growingBy: change, by: call.caller)
        return try await entry(of: dataset)
    }
}

extension DatasetCursor {
    /// Encoded, because a name may contain characters that a header field cannot.
    fileprivate var text: String {
        Array("\(name)\0\(owner)".utf8).withUnsafeBytes { Multibase.base32.encode($0) }
    }

    fileprivate init(text: String) throws {
        // The reason does not matter: a client only repeats cursors.
        let parts = (try? Multibase.decode(text))?.split(separator: 0) ?? []
        guard parts.count == 2 else { throw Problem.badCursor(text) }
        self.init(
            name: String(decoding: parts[0], as: UTF8.self),
            owner: String(decoding: parts[1], as: UTF8.self))
    }
}
