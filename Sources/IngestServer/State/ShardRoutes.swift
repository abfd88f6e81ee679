import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ReplicatedLog
import ShardPlanner

/// Where shards are, were or would be, and why.
struct ShardRoutes: Sendable {
    let driver: any ReplicatedState
    let history: any StateHistory
    let liveness: LivenessMonitor
    let receipts: ReceiptIssuer
    let monitor: HealthMonitor

    var routes: [Route] {
        [
            Route(.get, "/shards", scopes: [.read]) { _ in try .lines(await shardTables()) },
            Route(.get, "/shards/{root}", scopes: [.read]) {
                try .json(await shardTable($0.cid()))
            },
            Route(.get, "/shards/{cid}/why", scopes: [.read]) {
                try .json(await why($0.cid(), $0.query()))
            },
            // A receipt must not vouch for files that have not been checked since the start.
            Route(.get, "/receipts/{root}", scopes: [.read], availability: .whenReady) {
                try await receipt($0.cid())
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
        let offline = try await monitor.offlinePeers()
        let suffix = offline.sorted().map { "-\($0)" }.joined()
        let etag = "W/\"\(driver.position.applied)-\(kept)\(suffix)\""
        var response = Response(status: .notModified)
        if !EntityTag.matches(etag, request.headers[.ifNoneMatch] ?? "") {
            response = try await body()
            // Reachability can change back, so the tag must not cover a body from another probe.
            guard try await monitor.offlinePeers() == offline else { return response }
        }
        response.headers[.eTag] = etag
        return response
    }

    private func shardTables() async throws -> [ShardTable] {
        let roots = try await driver.read { $0.allRoots.map(\.root) }
        var tables: [ShardTable] = []
        let offline = try await monitor.offlinePeers()
        for root in roots {
            let table = try await driver.read {
                Self.shardTable(root, in: $0, offline: offline)
            }
            // The root may have been unpinned since the list was read.
            if let table { tables.append(table) }
        }
        return tables
    }

    private func shardTable(_ cid: CID) async throws -> ShardTable {
        let offline = try await monitor.offlinePeers()
        let table = try await driver.read { Self.shardTable(cid, in: $0, offline: offline) }
        guard let table else {
            throw Problem(.pinNotFound, "\(cid) is not a pinned root; GET /pins lists the roots")
        }
        return table
    }

    private static func shardTable(_ cid: CID, in state: PinsetState, offline: Set<PeerID>)
        -> ShardTable?
    {
        guard let root = state.root(cid), let shards = state.shards(ofRoot: root.root) else {
            return nil
        }
        var table = ShardTable(
            root: root.root.description, clusterDAG: root.clusterDAG.description,
            name: root.options.name,
            replicationFactorMin: root.options.policy.replicationMin,
            replicationFactorMax: root.options.policy.replicationMax,
            shards: shards.enumerated().map { number, shard in
                .init(
                    number: number, cid: shard.description.cid.description,
                    blocks: UInt64(shard.description.blockCount),
                    payloadBytes: UInt64(shard.description.payloadByteCount),
                    fileBytes: UInt64(shard.description.fileByteCount),
                    peers: state.holders(of: shard, offline: offline))
            })
        table.health = state.census(of: root, offline: offline).health.rawValue
        table.requiredReplicas = state.replicaRange(of: root).lowerBound
        return table
    }

    private func receipt(_ cid: CID) async throws -> Response {
        guard let receipt = try await receipts.receipt(of: cid) else {
            throw Problem(.pinNotFound, "\(cid) is not a pinned root; GET /pins lists the roots")
        }
        return .text(receipt.text)
    }

    // MARK: Placement

    /// Most shards in one answer.
    private static let placedShardLimit = 100_000

    /// Peers and shards, now or `at` an earlier place in the log.
    private func placement(_ query: [QueryItem]) async throws -> PlacementDocument {
        var index: LogIndex?
        for item in query {
            guard item.name == "at", let text = item.value, let number = UInt64(text) else {
                throw Problem(
                    .badParameter,
                    "invalid parameter '\(item.name.prefix(40))'; only at=LOG_INDEX is supported")
            }
            index = LogIndex(rawValue: number)
        }
        // Once, however often it was asked for: it takes a whole state.
        let past: PinsetState? =
            if let index { try await history.state(at: index) } else { nil }
        // The log waits for one root at a time only.
        func read<Result: Sendable>(
            _ body: @Sendable (PinsetState) throws -> Result
        ) async throws -> Result {
            if let past { return try body(past) }
            return try await driver.read(.plain, body)
        }
        let (applied, time, members, roots) = try await read {
            ($0.appliedIndex, $0.logTime, $0.members, $0.allRoots.map(\.root))
        }
        var tables: [ShardTable] = []
        let offline: Set<PeerID> =
            if let past { past.downPeers } else { try await monitor.offlinePeers() }
        var (shardCount, omitted) = (0, 0)
        for root in roots {
            guard shardCount < Self.placedShardLimit else {
                omitted += 1
                continue
            }
            // It may have been unpinned meanwhile.
            guard let table = try await read({ Self.shardTable(root, in: $0, offline: offline) })
            else { continue }
            shardCount += table.shards.count
            tables.append(table)
        }
        let signs = past == nil ? liveness.lifeSigns : [:]
        return PlacementDocument(
            index: applied.rawValue, time: WallTime(milliseconds: time.millisecondsSinceEpoch),
            firstIndex: try await history.firstKnownIndex().rawValue,
            peers: members.map { PeerDocument($0, signs[$0.peer], members: []) }, roots: tables,
            omittedRoots: omitted)
    }

    /// Explains a shard's latest placement from the state on which it was decided.
    private func why(_ cid: CID, _ query: [QueryItem]) async throws -> ShardWhy {
        let verifies = query.contains { $0.name == "replay" && $0.value == "true" }
        let offline = try await monitor.offlinePeers()
        let found = try await driver.read { state in
            state.shard(cid).map { ($0.decision, ShardWhy($0, in: state, offline: offline)) }
        }
        guard let (decision, recorded) = found else {
            throw Problem(
                .shardNotFound, "\(cid) is not a shard; GET /shards/{root} lists a root's shards")
        }
        var why = recorded
        do {
            why.addVerdicts(of: decision, madeOn: try await history.state(before: decision))
        } catch  where !verifies && (error is StateReplayError || error is HistoryInUse) {
            why.historyError = "\(error)"
        }
        if verifies { why.isReplayedEqually = why.historyError == nil }
        return why
    }
}

extension PinsetState {
    /// A shard's replicas as the API lists them.
    func holders(of shard: ShardRecord, offline: Set<PeerID>) -> [IngestAPI.ShardTable.Copy] {
        shard.copies.map { copy in
            .init(
                id: copy.peer.description, name: peer(copy.peer)?.name ?? "",
                state: !copy.isGood ? "damaged" : offline.contains(copy.peer) ? "lost" : "stored")
        }
    }
}
