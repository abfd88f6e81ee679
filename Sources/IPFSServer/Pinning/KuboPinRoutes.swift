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

/// The `pin` commands of Kubo's RPC API.
struct KuboPinRoutes: Sendable {
    let fetcher: PinFetcher
    let reader: BlockReader

    private var driver: any ReplicatedState { fetcher.maker.peer.driver }

    var routes: [Route] {
        forms(of: "add", [.ingest], add) + forms(of: "rm", [.admin, .manage], remove)
            + forms(of: "ls", [.read], list)
            + forms(of: "update", [.ingest], update).prefix(1)
    }

    /// ipfs-cluster's proxy also takes the argument as the last path component.
    private func forms(
        of command: String, _ scopes: Set<AccessScope>,
        _ handler: @escaping @Sendable (KuboReadParameters, APICall) async throws -> Response
    ) -> [Route] {
        let (path, isRead) = ("/api/v0/pin/" + command, scopes == [.read])
        return [path, path + "/{cid}"].map { pattern in
            Route(
                .post, pattern, scopes: scopes, freshness: .current,
                availability: isRead ? .withStaleState : .whenReady,
                traits: isRead
                    ? [.kuboErrors, .filtersByToken] : [.kuboErrors, .filtersByToken, .audited],
                label: path
            ) { call in
                var items = try call.query()
                if pattern != path { items.append(QueryItem(name: "arg", value: call.argument)) }
                return try await handler(KuboReadParameters(items, requiresPath: !isRead), call)
            }
        }
    }

    /// Responds when all roots are pinned. The fetches continue if the client disconnects.
    private func add(_ parameters: KuboReadParameters, _ call: APICall) async throws -> Response {
        try Self.requireRecursive(parameters)
        let cids = try await resolve(parameters, for: call)
        let response = try Self.output(cids, parameters)
        var pin = PinParameters()
        pin.name = parameters.value(["name", "n"]) ?? ""
        var jobs: [FetchJob] = []
        for cid in cids { jobs.append(try await fetcher.submit(cid, pin: pin, token: call.token)) }
        ClientConnection.current?.allowCancellation()
        for job in jobs { _ = try await fetcher.wait(for: job.id) }
        return response
    }

    private func remove(_ parameters: KuboReadParameters, _ call: APICall) async throws -> Response
    {
        try Self.requireRecursive(parameters)
        let cids = try await resolve(parameters, for: call)
        let response = try Self.output(cids, parameters)
        _ = try await records(of: cids, for: call.token)
        let reach = try RemovalReach(of: call)
        let pins = try await driver.read { [token = call.token] state in
            try cids.flatMap { try state.pinsToRemove(on: $0, within: reach, by: token) }
        }
        try await fetcher.maker.removeRestorably(pins)
        return response
    }

    /// Pins the second argument with the options of the first, and fetches only the difference.
    private func update(_ parameters: KuboReadParameters, _ call: APICall) async throws -> Response
    {
        let cids = try await resolve(parameters, for: call)
        guard cids.count == 2 else {
            throw Problem(
                .badParameter,
                "expected the old and the new CID, got \(cids.count.counting("argument"))")
        }
        let unpins = try parameters.flag("unpin") ?? true
        guard call.caller.isAdmin || call.token?.scopes.contains(.manage) == true || !unpins else {
            throw Problem(
                .forbidden,
                "removing the old pin requires the admin or manage scope; pass --unpin=false")
        }
        let response = try Self.output(cids, parameters)
        let old = try await records(of: [cids[0]], for: call.token)[0]
        if cids[0].asV1 == cids[1].asV1 { return response }
        let (pin, replaced) = try await driver.read { [token = call.token] state in
            var pin = PinParameters()
            pin.name = old.options.name
            pin.metadata = old.options.metadata.dictionary
            return (
                try pin.succeeding(old, on: cids[1], by: token, in: state),
                unpins ? [try state.pinToReplace(old, by: token)] : []
            )
        }
        let job = try await fetcher.submit(
            cids[1], pin: pin, base: old.root.description, replaces: replaced, token: call.token)
        ClientConnection.current?.allowCancellation()
        _ = try await fetcher.wait(for: job.id)
        return response
    }

    private func list(_ parameters: KuboReadParameters, _ call: APICall) async throws -> Response {
        let type = parameters.value(["type", "t"]) ?? "all"
        guard ["all", "recursive", "direct"].contains(type) else {
            throw Problem(
                .badParameter,
                "cannot list pins of type '\(type.prefix(40))'; only roots are listed, use all or recursive"
            )
        }
        let name = parameters.value(["name", "n"]) ?? ""
        let showsNames = try parameters.flag("names") == true || !name.isEmpty
        var listed: [(cid: String, fields: [String: String])] = []
        func append(_ roots: [RootRecord]) throws {
            for root in roots where type != "direct" {
                let fields = ["Type": "recursive", "Name": showsNames ? root.options.name : ""]
                listed.append((try parameters.text(of: root.root), fields))
            }
        }
        let select: @Sendable (CID, PinsetState) -> RootRecord? = {
            [token = call.token] cid, state in
            guard let pin = state.ownPin(cid, of: token) else { return nil }
            if name.isEmpty || pin.options.name.contains(name) { return pin }
            return state.liveClaims(on: cid)
                .first { $0.options.name.contains(name) && token?.maySee($0.options) != false }
                .flatMap { state.record(of: $0) }
        }
        if parameters.paths.isEmpty {
            try await driver.forEachPageOfRoots(as: select, append)
        } else {
            let roots = try await records(of: resolve(parameters, for: call), for: call.token)
            try append(await driver.read { state in roots.compactMap { select($0.root, state) } })
        }
        guard try parameters.flag("stream", "s") == true else {
            return try .json([
                "Keys": Dictionary(listed.map { ($0.cid, $0.fields) }) { first, _ in first }
            ])
        }
        var response = try Response.lines(
            listed.map { $0.fields.merging(["Cid": $0.cid]) { first, _ in first } })
        response.headers[.contentType] = APIField.json
        return response
    }

    /// A path below a root is resolved in stored content.
    private func resolve(_ parameters: KuboReadParameters, for call: APICall) async throws -> [CID]
    {
        var cids: [CID] = []
        for path in parameters.paths {
            if path.names.isEmpty {
                cids.append(path.root)
                continue
            }
            guard call.token?.mayListAllPins ?? true else {
                throw Problem(
                    .forbidden,
                    "resolving a path requires the read scope for all datasets; pass a CID")
            }
            cids.append(
                try await reader.open(path.root).resolve(path.names, below: path.root).terminal)
        }
        return cids
    }

    private func records(of cids: [CID], for token: TokenRecord?) async throws -> [RootRecord] {
        try await driver.read { state in
            try cids.map { cid in
                guard let root = state.ownPin(cid, of: token) else {
                    throw Problem(.pinNotFound, "\(cid) is not pinned or pinned indirectly")
                }
                return root
            }
        }
    }

    private static func requireRecursive(_ parameters: KuboReadParameters) throws {
        guard try parameters.flag("recursive", "r") == false else { return }
        throw Problem(.badParameter, "all pins are recursive; omit recursive=false")
    }

    /// Built before any change, so that an invalid output option changes nothing.
    private static func output(_ cids: [CID], _ parameters: KuboReadParameters) throws -> Response {
        try .json(["Pins": cids.map { try parameters.text(of: $0) }])
    }
}
