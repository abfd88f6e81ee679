import HTTPTypes
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import Pinset
import ShardReading
import UploadService

/// Translates the writes of ipfs-cluster-ctl into requests of the native API.
struct CompatibleWriteRoutes: Sendable {
    let native: RouteTable
    let pins: PinRoutes
    let reader: BlockReader
    let fetcher: PinFetcher

    var routes: [Route] {
        let upload = Route(
            .post, "/add", scopes: [.ingest], freshness: .local, traits: [.audited, .beginsUpload]
        ) { call in
            // The client always sends shard=false and has no flag to change that.
            try await forward(call, to: "/add", call.query().filter { $0.name != "shard" })
        }
        let paths = [
            "/pins/{cid}", "/pins/ipfs/{cid}", "/pins/ipfs/{cid}/{path*}",
            "/pins/ipld/{cid}/{path*}",
        ]
        let changes = paths.flatMap { path -> [Route] in
            [
                Route(
                    .post, path, scopes: [.ingest], freshness: .current, traits: .audited,
                    label: "/pins/{cid}"
                ) { try .json(await pin($0).redacted(for: $0.token)) },
                Route(.delete, path, scopes: [.admin], freshness: .current, label: "/pins/{cid}") {
                    try .json(await unpin($0))
                },
            ]
        }
        return [upload] + changes
    }

    /// Updates a pinned root. Anything else is fetched, which needs no source if it is stored.
    private func pin(_ call: APICall) async throws -> PinDocument {
        let cid = try await target(of: call)
        let items = try call.query()
        var wanted = try PinParameters(parsing: items.filter { $0.name != "pin-update" }, now: .now)
        let base = items.first { $0.name == "pin-update" && $0.value != "" }?.value
        if let base {
            wanted = try await options(ofPin: CID(base), overriddenBy: wanted, token: call.token)
        }
        guard let existing = try await document(of: cid) else {
            return PinDocument(
                try await fetcher.submit(cid, pin: wanted, base: base, token: call.token))
        }
        guard !wanted.isMet(by: existing) || existing.expireAt != nil else { return existing }
        var changes =
            wanted.queryItems.filter { $0.name != "shard-size" } + [
                QueryItem(name: "update", value: "true")
            ]
        // As in ipfs-cluster, pinning without an expiry makes the pin permanent.
        if wanted.expiry == nil { changes.append(QueryItem(name: "unset", value: "expiry")) }
        _ = try await forward(call, to: APIPath.pin(of: existing.cid), changes)
        return try await document(of: cid) ?? existing
    }

    /// `pin update` gives the new root the options of an existing pin, except for name and expiry.
    private func options(ofPin cid: CID, overriddenBy given: PinParameters, token: TokenRecord?)
        async throws -> PinParameters
    {
        guard let root = try await pins.driver.read({ $0.root(cid) }),
            token?.maySee(ownedBy: root.owner) != false
        else {
            throw Problem(.pinNotFound, "\(cid) is not pinned, so its options cannot be copied")
        }
        let options = root.options
        var pin = PinParameters()
        pin.name = given.name.isEmpty ? options.name : given.name
        pin.expiry =
            given.expiry
            ?? options.expireAt.map { .at(WallTime(milliseconds: $0.millisecondsSinceEpoch)) }
        pin.metadata = options.metadata.dictionary.filter { $0.key != PinMetadata.ownerKey }
        pin.origins = options.origins
        return try pin.storedLike(root)
    }

    private func unpin(_ call: APICall) async throws -> PinDocument {
        let cid = try await target(of: call)
        // Fetches go first, because one could pin the root again.
        let jobs = try await fetcher.jobs().filter {
            $0.root.asV1 == cid.asV1 && $0.pinState != nil
        }
        for job in jobs { try await fetcher.remove(job.id) }
        if let pin = try await document(of: cid) {
            try await pins.removeRestorably(CID(pin.cid))
            return pin
        }
        guard let job = jobs.last else {
            throw Problem(.pinNotFound, "\(cid) is not a pinned root")
        }
        return PinDocument(job)
    }

    /// The CID that the request's path names. A subpath must be below stored content.
    private func target(of call: APICall) async throws -> CID {
        let root = try call.cid()
        guard !call.subpath.isEmpty else { return root }
        guard call.token?.mayListAllPins != false else {
            throw Problem(
                .forbidden, "resolving a path requires the read scope; pin its CID instead")
        }
        return try await reader.open(root).resolve(call.subpath, below: root).terminal
    }

    private func document(of cid: CID) async throws -> PinDocument? {
        try await pins.driver.read { state in
            state.pins(for: cid).first { $0.type == .meta }.map {
                PinDocument(plain: $0, in: state)
            }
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
