import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import Pinset

/// Sizes, redundancy and health per root, at a cost that does not depend on the number of shards.
struct DatasetRoutes: Sendable {
    private static let pageLimit = 1_000

    let views: StateViews
    let liveness: LivenessMonitor

    var routes: [Route] {
        [
            Route(.get, "/datasets", scopes: [.read, .ingest, .manage], traits: .filtersByToken) {
                try await list($0)
            },
            Route(
                .get, "/datasets/{root}", scopes: [.read, .ingest, .manage], traits: .filtersByToken
            ) {
                try .json(await dataset($0))
            },
            Route(.get, "/overview", scopes: [.read], traits: .filtersByToken) {
                try .json(await overview($0))
            },
        ]
    }

    private func list(_ call: APICall) async throws -> Response {
        let items = try call.query()
        for item in items { try item.require(oneOf: ["name", "owner", "limit", "after"]) }
        var query = ListQuery(types: [.meta], limit: Self.pageLimit)
        try query.read(items)
        query.token = call.token
        if let token = call.token, token.scopes.isDisjoint(with: [.read, .admin]) {
            guard [token.owner, token.id, token.name].contains(query.owner ?? token.owner) else {
                throw Problem(
                    .forbidden, "listing the datasets of another owner requires the read scope")
            }
            query.owner = token.owner
        }
        let view = try await views.open(for: call)
        let page = try await view.read { [query] in query.page(in: $0) }
        var response = try Response.lines(
            await documents(of: page.pins.map(\.root), in: view, selectedBy: query))
        response.headers[.nextPage] = page.next?.description
        return response
    }

    private func dataset(_ call: APICall) async throws -> DatasetDocument {
        let cid = try call.cid()
        let view = try await views.open(
            ViewQuery(call.query(), accepting: ["owner", "without"]), for: call)
        guard let found = try await documents(of: [cid], in: view).first else {
            throw Problem(
                .pinNotFound, "\(cid) is not a pinned root; GET /datasets lists the roots")
        }
        return try await views.monitor.addingVerification(to: found, of: call.claim)
    }

    private func overview(_ call: APICall) async throws -> OverviewDocument {
        let query = try ViewQuery(call.query(), accepting: ["at", "without", "search", "include"])
        let view = try await views.open(query, for: call)
        let visible = call.token?.isRestricted == true ? try await VisibleTotals(in: view) : nil
        func loadSurvey(offline: Set<PeerID>) async throws -> RootSurvey {
            if let visible { return try await visible.survey(offline: offline) }
            return try await view.read { $0.survey(offline: offline) }
        }
        let (index, time, shardCount) = try await view.read {
            ($0.appliedIndex, $0.logTime, $0.shardCount)
        }
        let current = try await loadSurvey(offline: view.offline)
        var overview = OverviewDocument(
            index: index.rawValue, time: WallTime(milliseconds: time.millisecondsSinceEpoch),
            firstIndex: try await views.history.firstKnownIndex().rawValue,
            peers: try await view.peerDocuments(liveness), totals: Self.totals(current))
        overview.distinctShards = visible == nil ? shardCount : current.shards.total
        var survey = current
        if !view.failed.isEmpty {
            survey = try await loadSurvey(offline: view.unreadable)
            overview.preview = Self.totals(survey)
        }
        let worst = survey.unhealthy.sorted { $0.shards.health > $1.shards.health }.prefix(
            Self.pageLimit)
        let preferred: [CID] = (query.include.map { [$0] } ?? []) + worst.map(\.cid)
        let roots = try await DatasetSearch(query.search).roots(
            in: view, preferring: preferred, limit: Self.pageLimit + 1)
        overview.isTruncated = roots.count > Self.pageLimit
        overview.datasets = try await documents(of: Array(roots.prefix(Self.pageLimit)), in: view)
        return overview
    }

    private static func totals(_ survey: RootSurvey) -> OverviewDocument.Totals {
        OverviewDocument.Totals(
            roots: survey.rootCounts, shards: HealthReport.ShardCounts(survey.shards))
    }

    /// Skips roots that are no longer pinned, or that the view's token may not see.
    ///
    /// - Parameter query: Its name and owner select the claim that describes each root.
    private func documents(of roots: [CID], in view: StateView, selectedBy query: ListQuery? = nil)
        async throws -> [DatasetDocument]
    {
        let token = view.token
        return try await view.assess(roots) { cid, assessor, state -> DatasetDocument? in
            if let named = state.liveClaim(view.claim, on: cid, seenBy: token) {
                return DatasetDocument(named, in: state, with: &assessor)
            }
            guard let root = state.root(cid, seenBy: token) else { return nil }
            let claim = state.displayedClaim(
                on: root.root, named: query?.name, owner: query?.owner, seenBy: token)
            guard let claim else { return nil }
            if query?.name != nil {
                return DatasetDocument(claim, in: state, with: &assessor)
            }
            let record = state.record(of: claim) ?? root
            return DatasetDocument(record, describing: claim, in: state, with: &assessor)
        }
    }
}
