import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ReplicatedLog
import ShardPlanner

/// Where shards are, were or would be, and why.
struct ShardRoutes: Sendable {
    let views: StateViews
    let liveness: LivenessMonitor
    let receipts: ReceiptIssuer

    var routes: [Route] {
        [
            Route(.get, "/shards", scopes: [.read]) { _ in try .lines(await shardTables()) },
            Route(.get, "/shards/{root}", scopes: [.read], traits: .filtersByToken) {
                try .json(await shardTable($0))
            },
            Route(.get, "/shards/{cid}/why", scopes: [.read], traits: .filtersByToken) {
                try .json(await why($0.cid(), $0.query(), for: $0.token))
            },
            // A receipt must not vouch for files that have not been checked since the start.
            Route(
                .get, "/receipts/{root}", scopes: [.read], availability: .whenReady,
                traits: .needsVisibleRoot
            ) {
                try await receipt($0)
            },
            Route(.get, "/placement", scopes: [.read]) { call in
                try await unlessKnown(to: call.request) { try .json(await placement(call.query())) }
            },
        ]
    }

    /// For what follows from the state and from what live peers show: whoever has it as of now is told so.
    private func unlessKnown(
        to request: Request, _ body: () async throws -> Response
    ) async throws -> Response {
        // Before the state is read, which may be newer then: it is sent once more, and never too seldom.
        let kept = liveness.lifeSigns.values.reduce(0) { $0 &+ ($1.headroomByteCount ?? 0) }
        // The faults of disks are part of the state.
        let offline = try await views.monitor.reachability(refresh: false).offline
        let suffix = offline.sorted().map { "-\($0)" }.joined()
        let etag = "W/\"\(views.driver.position.applied)-\(kept)\(suffix)\""
        var response = Response(status: .notModified)
        if !EntityTag.matches(etag, request.headers[.ifNoneMatch] ?? "") {
            response = try await body()
            // Reachability can change back, so the tag must not cover a body from another probe.
            guard try await views.monitor.reachability(refresh: false).offline == offline else {
                return response
            }
        }
        response.headers[.eTag] = etag
        return response
    }

    private func shardTables() async throws -> [ShardTable] {
        let view = try await views.open()
        var tables: [ShardTable] = []
        for root in try await view.read({ $0.allRoots.map(\.root) }) {
            // The root may have been unpinned since the list was read.
            if let table = try await view.shardTable(of: root) { tables.append(table) }
        }
        return tables
    }

    private func shardTable(_ call: APICall) async throws -> ShardTable {
        // Released versions ignore the query, so unknown parameters remain valid.
        let names = ["at", "without", "from", "limit"]
        let query = try ViewQuery(call.query().filter { names.contains($0.name) }, accepting: names)
        let cid = try call.cid()
        let table = try await views.open(query, for: call).shardTable(
            of: cid, from: query.from, limit: query.limit)
        guard let table else {
            throw Problem(
                .pinNotFound, "\(cid) is not a pinned root; `ingest-cli pin ls` lists the roots")
        }
        return table
    }

    private func receipt(_ call: APICall) async throws -> Response {
        let cid = try call.cid()
        let version = try await namedVersion(call)
        guard let receipt = try await receipts.receipt(of: cid, naming: version) else {
            throw Problem(
                .pinNotFound, "\(cid) is not a pinned root; `ingest-cli pin ls` lists the roots")
        }
        return .text(receipt.text)
    }

    /// Released verifiers reject a receipt that names a version, so a request has to ask for that.
    private func namedVersion(_ call: APICall) async throws -> RootReceipt.Version? {
        let query = try call.query()
        let (name, text) = (
            query.first { $0.name == "dataset" }?.value, query.first { $0.name == "version" }?.value
        )
        if name == nil, text == nil { return nil }
        guard let name, let number = text.flatMap({ Int($0) }) else {
            throw Problem(.badParameter, "specify both dataset=NAME and version=NUMBER, or neither")
        }
        let (cid, token) = (try call.cid(), call.token)
        let claim = try await views.driver.read { state in
            state.claims(on: state.storedCID(cid)).first {
                $0.isLive && $0.options.name == name && $0.version?.number == number
                    && token?.maySee($0.options) != false
            }
        }
        guard let claim else {
            throw Problem(.pinNotFound, "\(cid) is not the root of '\(name.prefix(255))@\(number)'")
        }
        return RootReceipt.Version(dataset: claim.options.name, number: number)
    }

    // MARK: Placement

    /// Most shards in one answer.
    private static let placedShardLimit = 100_000

    /// Peers and shards, now or `at` an earlier place in the log.
    private func placement(_ query: [QueryItem]) async throws -> PlacementDocument {
        let view = try await views.open(ViewQuery(query, accepting: ["at"]))
        let (applied, time, roots) = try await view.read {
            ($0.appliedIndex, $0.logTime, $0.allRoots.map(\.root))
        }
        var tables: [ShardTable] = []
        var (shardCount, omitted) = (0, 0)
        for root in roots {
            guard shardCount < Self.placedShardLimit else {
                omitted += 1
                continue
            }
            // It may have been unpinned meanwhile.
            guard let table = try await view.shardTable(of: root) else { continue }
            shardCount += table.shards.count
            tables.append(table)
        }
        return PlacementDocument(
            index: applied.rawValue, time: WallTime(milliseconds: time.millisecondsSinceEpoch),
            firstIndex: try await views.history.firstKnownIndex().rawValue,
            peers: try await view.peerDocuments(liveness), roots: tables,
            omittedRoots: omitted)
    }

    /// Explains a shard's latest placement from the state on which it was decided.
    private func why(_ cid: CID, _ query: [QueryItem], for token: TokenRecord?) async throws
        -> ShardWhy
    {
        let verifies = query.contains { $0.name == "replay" && $0.value == "true" }
        let offline = try await views.monitor.offlinePeers()
        let found = try await views.driver.read { state -> (KeptDecision, ShardWhy)? in
            if let token, token.isRestricted, !state.maySee(shard: cid, with: token) { return nil }
            return state.shard(cid).map { ($0.decision, ShardWhy($0, in: state, offline: offline)) }
        }
        guard let (decision, recorded) = found else {
            throw Problem(
                .shardNotFound, "\(cid) is not a shard; GET /shards/{root} lists a root's shards")
        }
        var why = recorded
        do {
            why.addVerdicts(of: decision, madeOn: try await views.history.state(before: decision))
        } catch  where !verifies && (error is StateReplayError || error is HistoryInUse) {
            why.historyError = "\(error)"
        }
        if verifies { why.isReplayedEqually = why.historyError == nil }
        return why
    }
}
