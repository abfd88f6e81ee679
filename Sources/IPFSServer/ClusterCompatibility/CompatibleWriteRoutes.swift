import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import ShardReading
import UploadService

/// Translates the writes of ipfs-cluster-ctl into requests of the native API.
struct CompatibleWriteRoutes: Sendable {
    let native: RouteTable
    let reader: BlockReader
    let fetcher: PinFetcher

    private var driver: any ReplicatedState { fetcher.maker.peer.driver }

    var routes: [Route] {
        let upload = Route(
            .post, "/add", scopes: [.ingest], freshness: .local,
            traits: [.audited, .beginsUpload, .filtersByToken]
        ) { call in
            // The client always sends shard=false and has no flag to change that.
            try await forward(call, to: "/add", Self.query(of: call).filter { $0.name != "shard" })
        }.honouring(.tree)
        let paths = [
            "/pins/{cid}", "/pins/ipfs/{cid}", "/pins/ipfs/{cid}/{path*}",
            "/pins/ipld/{cid}/{path*}",
        ]
        let changes = paths.flatMap { path -> [Route] in
            [
                Route(
                    .post, path, scopes: [.ingest], freshness: .current,
                    traits: [.audited, .filtersByToken],
                    label: "/pins/{cid}"
                ) { try .json(await pin($0).redacted(for: $0.token)) }.honouring(.ifVersion),
                Route(
                    .delete, path, scopes: [.admin, .manage], freshness: .current,
                    traits: [.audited, .filtersByToken],
                    label: "/pins/{cid}"
                ) {
                    try .json(await unpin($0))
                },
            ]
        }
        return [upload] + changes
    }

    /// The client sends its default shard size unasked, which must not override a dataset's.
    private static func query(of call: APICall) throws -> [QueryItem] {
        let preset = QueryItem(name: "shard-size", value: "\(PinParameters.defaultShardByteLimit)")
        return try call.query().filter { $0 != preset }
    }

    /// Updates the caller's pin. Anything else is fetched, which needs no source if it is stored.
    private func pin(_ call: APICall) async throws -> PinDocument {
        let (cid, token, items) = (try await target(of: call), call.token, try Self.query(of: call))
        var wanted = try PinParameters(parsing: items.filter { $0.name != "pin-update" }, now: .now)
        let base = items.first { $0.name == "pin-update" && $0.value != "" }?.value
        if let base {
            wanted = try await options(
                ofPin: CID(base), for: cid, overriddenBy: wanted, token: token)
        }
        let (root, claim) = try await driver.read { [wanted] state in
            (
                state.root(cid, seenBy: token)?.root,
                Self.claim(toUpdate: wanted, among: state.ownClaims(on: cid, of: token))
            )
        }
        if let claim {
            try await update(claim, to: wanted, by: token)
        } else if let root {
            try await fetcher.maker.claim(root, wanted, by: token)
        } else {
            return PinDocument(try await fetcher.submit(cid, pin: wanted, base: base, token: token))
        }
        guard let pin = try await document(of: cid, for: token) else { throw Self.notPinned(cid) }
        return pin
    }

    /// A request without any option asks for a plain pin, so that pruning a dataset keeps the root.
    private static func claim(toUpdate wanted: PinParameters, among own: [Claim]) -> Claim? {
        guard wanted.version == VersionParameters() else { return nil }
        if let claim = own.first(where: { $0.options.name == wanted.name }) { return claim }
        return wanted.name.isEmpty && wanted != PinParameters() ? Claim.displayed(among: own) : nil
    }

    private func update(_ claim: Claim, to wanted: PinParameters, by token: TokenRecord?)
        async throws
    {
        var pin = wanted
        pin.metadata[PinMetadata.ownerKey] = nil
        let isMet = try await driver.read { [pin] state in
            state.record(of: claim, withOwnPolicy: true).map {
                pin.isMet(by: PinDocument(state.pin(of: $0)))
            }
        }
        if isMet == true, claim.options.expireAt == nil { return }
        let parameters = try PinUpdateParameters(parsing: Self.update(to: pin), now: .now)
        try await fetcher.maker.update(claim, by: token) { try PinChange(parameters, now: $0) }
    }

    /// The query of a native update.
    private static func update(to wanted: PinParameters) -> [QueryItem] {
        var items = wanted.queryItems.filter { $0.name != "shard-size" }
        items.append(QueryItem(name: "update", value: "true"))
        // As in ipfs-cluster, pinning without an expiry makes the pin permanent.
        if wanted.expiry == nil { items.append(QueryItem(name: "unset", value: "expiry")) }
        return items
    }

    /// `pin update` gives the new root the options of an existing pin, except for name and expiry.
    private func options(
        ofPin cid: CID, for successor: CID, overriddenBy given: PinParameters, token: TokenRecord?
    ) async throws -> PinParameters {
        try await driver.read { state in
            guard let root = state.ownPin(cid, of: token) else {
                throw Problem(.pinNotFound, "\(cid) is not pinned, so its options cannot be copied")
            }
            let options = root.options
            var pin = PinParameters()
            pin.name = given.name.isEmpty ? options.name : given.name
            pin.expiry =
                given.expiry
                ?? options.expireAt.map { .at(WallTime(milliseconds: $0.millisecondsSinceEpoch)) }
            pin.metadata = options.metadata.withoutOwner.dictionary
            pin.origins = options.origins
            return try pin.succeeding(root, on: successor, by: token, in: state)
        }
    }

    private func unpin(_ call: APICall) async throws -> PinDocument {
        let (cid, token) = (try await target(of: call), call.token)
        let reach = try RemovalReach(of: call)
        // A caller that may not remove the pin must not lose its fetches.
        _ = try await driver.read { try $0.pinsToRemove(on: cid, within: reach, by: token) }
        // Fetches go first, because one could pin the root again.
        let jobs = try await fetcher.jobs(for: cid, controlledBy: token).filter {
            $0.pinState != nil
        }
        for job in jobs { try await fetcher.remove(job.id) }
        if let pin = try await document(of: cid, for: token) {
            try await fetcher.maker.removeRestorably(
                driver.read { try $0.pinsToRemove(on: cid, within: reach, by: token) })
            return pin
        }
        guard let job = jobs.last else { throw Self.notPinned(cid) }
        return PinDocument(job)
    }

    private static func notPinned(_ cid: CID) -> Problem {
        Problem(.pinNotFound, "\(cid) is not a pinned root")
    }

    /// The CID that the request's path names. A subpath must be below stored content.
    private func target(of call: APICall) async throws -> CID {
        let root = try call.cid()
        guard !call.subpath.isEmpty else { return root }
        guard call.token?.mayListAllPins != false else {
            throw Problem(
                .forbidden,
                "resolving a path requires the read scope for all datasets; pin its CID instead")
        }
        return try await reader.open(root).resolve(call.subpath, below: root).terminal
    }

    private func document(of cid: CID, for token: TokenRecord?) async throws -> PinDocument? {
        try await driver.read { state in
            state.ownPin(cid, of: token).map { PinDocument(plain: state.pin(of: $0), in: state) }
        }
    }

    /// Runs a native handler, whose scopes must equal those of the calling route.
    private func forward(_ call: APICall, to path: String, _ query: [QueryItem]) async throws
        -> Response
    {
        let target = try RequestTarget(path).withQuery(query)
        let match = try native.match(call.request.method, target.path)
        return try await match.route.handler(
            APICall(
                request: call.request, target: target, context: call.context, token: call.token,
                argument: match.argument, subpath: match.subpath))
    }
}
