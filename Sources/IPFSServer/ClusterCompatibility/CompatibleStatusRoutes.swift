import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// Pins and their status as ipfs-cluster-ctl expects them: one ordinary pin per root or fetch.
struct CompatibleStatusRoutes: Sendable {
    private static let errorStates: Set<PinState> = [.clusterError, .pinError, .unpinError]

    let driver: any ReplicatedState
    let monitor: HealthMonitor
    let fetcher: PinFetcher
    let startRepair: @Sendable () -> Void

    var routes: [Route] {
        [
            Route(.get, "/allocations", scopes: [.read], traits: .filtersByToken) {
                try await allocations($0)
            },
            Route(.get, "/allocations/{root}", scopes: [.read], traits: .filtersByToken) {
                try .json(await allocation($0.cid(), $0))
            },
            Route(.get, "/pins", scopes: [.read], traits: .filtersByToken) {
                try await statuses($0, in: Self.filter($0.query()))
            },
            Route(.get, "/pins/{root}", scopes: [.read], traits: .filtersByToken) {
                try .json(await status(of: $0.cid(), $0))
            },
            Route(
                .post, "/pins/{root}/recover", scopes: [.ingest], freshness: .current,
                traits: .filtersByToken
            ) { call in
                try await recover(call.cid(), token: call.token)
                return try .json(await status(of: call.cid(), call).redacted(for: call.token))
            },
            Route(.post, "/pins/recover", scopes: [.admin], freshness: .current, label: "/pins") {
                call in
                try await recover(nil, token: call.token)
                return try await statuses(call, in: Self.errorStates.union([.pinQueued, .pinning]))
            },
        ]
    }

    // MARK: Pins

    /// Shard and cluster DAG pins are listed only if the filter names them.
    private func allocations(_ call: APICall) async throws -> Response {
        var query = ListQuery(types: [.pin], limit: ListQuery.pageLimit)
        try query.read(call.query().filter { $0 != QueryItem(name: "filter", value: "all") })
        query.token = call.token
        let isPlain = query.types.contains(.pin)
        if isPlain { query.types.insert(.meta) }
        var listing = PinListing<PinDocument>(driver: driver, query: query) { [query] pin, state in
            isPlain
                ? PinDocument(plain: Self.own(pin, query, state), in: state)
                : PinDocument(compatible: pin)
        }
        if isPlain {
            listing.prefix = try await pendingJobs(seenBy: call.token).map { PinDocument($0) }
        }
        return try await listing.response(on: call.context)
    }

    private func allocation(_ cid: CID, _ call: APICall) async throws -> PinDocument {
        if let job = try await pendingJobs(for: cid, seenBy: call.token).first {
            return PinDocument(job)
        }
        let pin = try await driver.read { state in
            Self.pin(cid, for: call, in: state).map { PinDocument(plain: $0, in: state) }
        }
        guard let pin else { throw Problem(.pinNotFound, "\(cid) is not pinned") }
        return pin
    }

    /// The caller's own claim describes a root, unless the request names a version.
    private static func pin(_ cid: CID, for call: APICall, in state: PinsetState) -> PinRecord? {
        let own = Claim.displayed(among: state.ownClaims(on: cid, of: call.token))?.id
        return state.pin(for: cid, as: call.claim ?? own, seenBy: call.token)
    }

    /// Likewise for a listed pin, unless the list is selected by name or owner.
    private static func own(_ pin: PinRecord, _ query: ListQuery, _ state: PinsetState) -> PinRecord
    {
        guard pin.type == .meta, query.name == nil, query.owner == nil else { return pin }
        return state.ownPin(pin.root, of: query.token).map { state.pin(of: $0) } ?? pin
    }

    // MARK: Status

    private static func filter(_ query: [QueryItem]) -> Set<PinState> {
        let words = (query.last { $0.name == "filter" }?.value ?? "").split(separator: ",")
        guard !words.isEmpty, !words.contains("all") else { return Set(PinState.allCases) }
        var states = Set(words.compactMap { PinState(rawValue: String($0)) })
        if words.contains("error") { states.formUnion(errorStates) }
        if words.contains("queued") { states.formUnion([.pinQueued, .unpinQueued]) }
        return states
    }

    private func statuses(_ call: APICall, in states: Set<PinState>) async throws -> Response {
        var query = ListQuery(types: [.meta], limit: ListQuery.pageLimit)
        try query.read(call.query())
        if let cids = query.cids {
            var infos: [GlobalPinInfo] = []
            for cid in cids { infos.append(try await status(of: cid, call)) }
            return try .lines(infos)
        }
        (query.types, query.token) = ([.meta], call.token)
        let offline = try await monitor.offlinePeers()
        let only = try onlyPeer(call)
        let select: @Sendable (GlobalPinInfo) -> GlobalPinInfo? = { native in
            let info = Self.visible(native, only: only)
            return info.peerMap.values.contains { states.contains($0.status) } ? info : nil
        }
        var listing = PinListing<GlobalPinInfo>(driver: driver, query: query) { [query] in
            select(Self.status(of: Self.own($0, query, $1), in: $1, offline: offline))
        }
        let members = try await driver.read { $0.members }
        listing.prefix = try await pendingJobs(seenBy: call.token).compactMap {
            select(status(ofUnpinned: $0.root, job: $0, members))
        }
        return try await listing.response(on: call.context)
    }

    private func status(of cid: CID, _ call: APICall) async throws -> GlobalPinInfo {
        // The job is read first, so that a fetch that commits meanwhile never looks unpinned.
        let job = try await pendingJobs(for: cid, seenBy: call.token).first
        let offline = try await monitor.offlinePeers()
        let read: @Sendable (PinsetState) -> GlobalPinInfo = { state in
            Self.pin(cid, for: call, in: state).map {
                Self.status(of: $0, in: state, offline: offline)
            }
                ?? status(ofUnpinned: cid, job: job, state.members)
        }
        var info = try await driver.read(.plain, read)
        // Stale state must not report a pin as removed.
        if info.health == nil, job == nil { info = try await driver.read(.linearizable, read) }
        return Self.visible(info, only: try onlyPeer(call))
    }

    private func status(ofUnpinned cid: CID, job: FetchJob?, _ members: [PeerRecord])
        -> GlobalPinInfo
    {
        var info = GlobalPinInfo(
            cid: cid.description, name: job?.pin.name ?? "", allocations: [],
            origins: job?.pin.origins ?? [],
            created: job?.created ?? .zero, metadata: job?.pin.metadata ?? [:], peerMap: [:])
        for member in members {
            let own = member.peer == monitor.localID ? job : nil
            info.peerMap[member.peer.description] = GlobalPinInfo.PeerState(
                peername: member.name, status: own?.pinState ?? (job == nil ? .unpinned : .remote),
                timestamp: .now, error: own?.error ?? "")
        }
        return info
    }

    private func onlyPeer(_ call: APICall) throws -> String? {
        try call.query().contains(QueryItem(name: "local", value: "true"))
            ? monitor.localID.description : nil
    }

    /// Any online peer can serve a root, so all report the same status.
    ///
    /// The client's `--wait` counts pinned peers as replicas, so a root is `pinning` until every
    /// shard has its minimum.
    private static func status(of pin: PinRecord, in state: PinsetState, offline: Set<PeerID>)
        -> GlobalPinInfo
    {
        var info = GlobalPinInfo(pin, in: state, offline: offline)
        let census = state.root(pin.root).map { state.census(of: $0, offline: offline) }
        for (id, peer) in info.peerMap where peer.status == .sharded {
            info.peerMap[id]?.status = census?.underReplicated == 0 ? .pinned : .pinning
        }
        return info
    }

    private static func visible(_ all: GlobalPinInfo, only peer: String?) -> GlobalPinInfo {
        var info = all
        if let peer { info.peerMap = all.peerMap.filter { $0.key == peer } }
        info.origins = all.origins.filter(OriginAddress.isValid)
        return info
    }

    // MARK: Fetches

    /// This peer's latest fetch of each root that is not pinned, if it is unfinished or has failed.
    private func pendingJobs(for cid: CID? = nil, seenBy token: TokenRecord?) async throws
        -> [FetchJob]
    {
        var seen: Set<CID> = []
        let latest: [FetchJob] = try await fetcher.jobs().reversed().filter {
            $0.isVisible(to: token) && seen.insert($0.root.asV1).inserted
        }
        let jobs = latest.filter { $0.pinState != nil && (cid == nil || $0.root.asV1 == cid?.asV1) }
        return try await driver.read { state in
            jobs.filter { state.root($0.root, seenBy: token) == nil }
        }
    }

    /// Starts a repair pass and retries the caller's failed fetches, which keep their owner.
    private func recover(_ cid: CID?, token: TokenRecord?) async throws {
        startRepair()
        for job in try await pendingJobs(for: cid, seenBy: token)
        where job.state == .failed && job.owner == token?.owner {
            var pin = job.pin
            pin.metadata[PinMetadata.ownerKey] = nil
            _ = try await fetcher.submit(job.root, pin: pin, token: token)
        }
    }
}
