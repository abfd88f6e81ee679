import HTTPTypes
import Hummingbird
import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// The IPFS Pinning Service API, which `ipfs pin remote` uses.
struct PinningServiceRoutes: Sendable {
    private let catalog: PinningCatalog
    private let fetcher: PinFetcher

    private var driver: any ReplicatedState { catalog.driver }

    init(localID: PeerID, fetcher: PinFetcher) {
        catalog = PinningCatalog(
            localID: localID, driver: fetcher.maker.peer.driver, fetcher: fetcher)
        self.fetcher = fetcher
    }

    var routes: [Route] {
        [
            route(.get, "", [.read, .ingest]) {
                try .json(await catalog.list(PinningFilter(parsing: $0.query()), for: $0.token))
            },
            route(.post, "", [.ingest]) { try await add($0) },
            route(.get, "/{id}", [.read, .ingest]) { try .json(await status($0)) },
            route(.post, "/{id}", [.admin, .manage]) { try await replace($0) },
            route(.delete, "/{id}", [.ingest, .manage]) { try await remove($0) },
        ]
    }

    private func route(
        _ method: HTTPRequest.Method, _ path: String, _ scopes: Set<AccessScope>,
        handler: @escaping @Sendable (APICall) async throws -> Response
    ) -> Route {
        Route(
            method, "/pinning/pins" + path, scopes: scopes, freshness: .current,
            traits: method == .get
                ? [.pinningErrors, .filtersByToken] : [.pinningErrors, .filtersByToken, .audited],
            handler: handler
        )
    }

    private func status(_ call: APICall) async throws -> PinningStatus {
        // Request IDs are opaque to clients, so a malformed one is merely unknown.
        guard let cid = try? call.cid(),
            var status = try await catalog.status(of: cid, for: call.token)
        else {
            throw Problem(
                .pinNotFound,
                "no pin has the request ID '\(call.argument.prefix(100))'; an unfinished request is known only to the server that accepted it"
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
        guard call.caller.isAdmin || call.token?.scopes.contains(.ingest) == true else {
            throw Problem(.forbidden, "replacing a pin also requires the ingest scope")
        }
        let (cid, requested) = try await request(in: call)
        _ = try await status(call)
        let (target, token) = (try call.cid(), call.token)
        let incomplete = try await jobs(of: call).filter {
            $0.state != .pinned && $0.state != .cancelled
        }
        let (pin, base, replaced) = try await driver.read {
            state -> (PinParameters, CID?, [PinReference]) in
            var replaced = incomplete.flatMap(\.replaces)
            // A running job may still pin the target before it is cancelled.
            replaced += incomplete.filter { !$0.state.isFinal }.map {
                PinReference(root: $0.root, name: $0.pin.name, owner: $0.owner)
            }
            var (pin, old) = (
                requested, state.ownPin(target, of: token, preferring: requested.name)
            )
            if let current = old, current.root.asV1 == cid.asV1 {
                if pin.name.isEmpty { pin.name = current.options.name }
                if current.owner == token?.owner {
                    replaced.append(try state.pinToReplace(current, by: token))
                }
            } else if let current = old {
                replaced.append(try state.pinToReplace(current, by: token))
            }
            old = old ?? replaced.lazy.compactMap { state.ownPin($0.root, of: token) }.first
            if let old { pin = try pin.succeeding(old, on: cid, by: token, in: state) }
            return (pin, old?.root, replaced)
        }
        var seen: Set<PinReference> = []
        let job = try await fetcher.submit(
            cid, pin: pin, base: base?.description,
            replaces: replaced.filter { seen.insert($0).inserted }, token: token)
        try await forgetJobs(call, keeping: job)
        return try accepted(job)
    }

    /// Cancelling a request takes its owner. Removing a pin also takes the manage or admin scope.
    private func remove(_ call: APICall) async throws -> Response {
        _ = try await status(call)
        let (cid, token) = (try call.cid(), call.token)
        let reach = try RemovalReach(of: call)
        // A caller that may not remove the pin must not lose its requests.
        _ = try await driver.read { try $0.pinsToRemove(on: cid, within: reach, by: token) }
        let forgotten = try await forgetJobs(call, keeping: nil)
        // A job may have committed before it was cancelled.
        let pins = try await driver.read { try $0.pinsToRemove(on: cid, within: reach, by: token) }
        guard call.caller.isAdmin || forgotten > 0 || !pins.isEmpty else {
            throw Problem(.forbidden, "removing another token's request requires the admin scope")
        }
        try await fetcher.maker.removeRestorably(pins)
        return Response(status: .accepted)
    }

    private func jobs(of call: APICall) async throws -> [FetchJob] {
        try await fetcher.jobs(for: call.cid(), controlledBy: call.token)
    }

    @discardableResult
    private func forgetJobs(_ call: APICall, keeping kept: FetchJob?) async throws -> Int {
        let jobs = try await jobs(of: call).filter { $0.id != kept?.id }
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
