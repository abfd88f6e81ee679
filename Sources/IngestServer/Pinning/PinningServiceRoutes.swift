import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import UploadService

/// The IPFS Pinning Service API, which `ipfs pin remote` uses.
struct PinningServiceRoutes: Sendable {
    private let catalog: PinningCatalog
    private let fetcher: PinFetcher
    private let pins: PinRoutes

    init(localID: PeerID, fetcher: PinFetcher, pins: PinRoutes) {
        catalog = PinningCatalog(localID: localID, driver: pins.driver, fetcher: fetcher)
        self.fetcher = fetcher
        self.pins = pins
    }

    var routes: [Route] {
        [
            route(.get, "", [.read, .ingest]) {
                try .json(await catalog.list(PinningFilter(parsing: $0.query()), for: $0.token))
            },
            route(.post, "", [.ingest]) { try await add($0) },
            route(.get, "/{id}", [.read, .ingest]) { try .json(await status($0)) },
            route(.post, "/{id}", [.admin]) { try await replace($0) },
            route(.delete, "/{id}", [.ingest]) { try await remove($0) },
        ]
    }

    private func route(
        _ method: HTTPRequest.Method, _ path: String, _ scopes: Set<AccessScope>,
        handler: @escaping @Sendable (APICall) async throws -> Response
    ) -> Route {
        Route(
            method, "/pinning/pins" + path, scopes: scopes, freshness: .current,
            traits: method == .get ? [.pinningErrors] : [.pinningErrors, .audited], handler: handler
        )
    }

    private func status(_ call: APICall) async throws -> PinningStatus {
        // Request IDs are opaque to clients, so a malformed one is merely unknown.
        guard let cid = try? call.cid(),
            var status = try await catalog.status(of: cid, for: call.token)
        else {
            throw Problem(
                .pinNotFound,
                "no pin has the request ID '\(call.argument.prefix(100))'; an unfinished request is known only to the peer that accepted it"
            )
        }
        // The root may be pinned under its other CID version.
        status.requestid = call.argument
        return status
    }

    private func add(_ call: APICall) async throws -> Response {
        let (cid, pin) = try await request(in: call)
        return try accepted(await fetcher.submit(cid, pin: pin, token: call.token))
    }

    /// The old pin stays until the new one is complete, and passes on its redundancy.
    ///
    /// If the old request is itself an incomplete replacement, the new one takes over its work.
    private func replace(_ call: APICall) async throws -> Response {
        let (cid, requested) = try await request(in: call)
        _ = try await status(call)
        let target = try call.cid().asV1
        let incomplete = try await fetcher.jobs().filter {
            $0.root.asV1 == target && $0.state != .pinned && $0.state != .cancelled
        }
        let candidates = [target] + incomplete.flatMap(\.replaces)
        let pinned = try await pins.driver.read { state in
            candidates.compactMap { state.root($0) }
        }
        var replaced = Set(pinned.map(\.root.asV1))
        // A running job may still pin the target before it is cancelled.
        if incomplete.contains(where: { !$0.state.isFinal }) { replaced.insert(target) }
        replaced.remove(cid.asV1)
        let old = pinned.first
        let job = try await fetcher.submit(
            cid, pin: old.map { try requested.storedLike($0) } ?? requested,
            base: old?.root.description, replaces: replaced.sorted(),
            token: call.token)
        try await forgetJobs(call, keeping: job)
        return try accepted(job)
    }

    /// Cancelling a request takes its owner; removing a pin takes an admin, as on every route.
    private func remove(_ call: APICall) async throws -> Response {
        _ = try await status(call)
        let cid = try call.cid()
        if !call.caller.isAdmin, try await pins.driver.read({ $0.root(cid) != nil }) {
            throw Self.adminRequired
        }
        let forgotten = try await forgetJobs(call, keeping: nil)
        // A job may have committed before it was cancelled.
        let root = try await pins.driver.read { $0.root(cid)?.root }
        guard call.caller.isAdmin || forgotten > 0 && root == nil else { throw Self.adminRequired }
        if let root { try await pins.removeRestorably(root) }
        return Response(status: .accepted)
    }

    private static let adminRequired = Problem(
        .forbidden, "removing a pin, or another token's request, requires the admin scope")

    @discardableResult
    private func forgetJobs(_ call: APICall, keeping kept: FetchJob?) async throws -> Int {
        let (root, caller) = (try call.cid().asV1, call.caller)
        let jobs = try await fetcher.jobs().filter { $0.root.asV1 == root && $0.id != kept?.id }
            .filter { caller.isAdmin || $0.owner == caller.token }
        for job in jobs { try await fetcher.remove(job.id) }
        return jobs.count
    }

    private func request(in call: APICall) async throws -> (CID, PinParameters) {
        let request = try JSONBody.decode(PinningRequest.self, from: await call.body())
        return (try CID(request.cid), try request.parameters(now: .now))
    }

    private func accepted(_ job: FetchJob) throws -> Response {
        var response = try Response.json(catalog.status(of: job))
        response.status = .accepted
        return response
    }
}
