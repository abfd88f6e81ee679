import ClusterCore
import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension HTTPField.Name {
    /// Whether `POST /pins/{root}` undid a removal.
    static let pinRestored = HTTPField.Name("X-Pin-Restored")!
    /// The number of claims that `DELETE /pins/{root}` removed.
    static let pinClaims = HTTPField.Name("X-Pin-Claims")!
}

/// Lists, updates, removes and restores pins.
///
/// A name addresses one version. A CID addresses the claims on that root that the caller may change.
struct PinRoutes: Sendable {
    let editor: ClaimEditor
    let publisher: VersionPublisher
    let resolver: RootResolver
    /// Queues a fetch if the request has `fetch=true`; otherwise returns `nil`.
    let fetch: @Sendable (APICall) async throws -> Response?

    var driver: any ReplicatedState { editor.driver }

    var routes: [Route] {
        let reads = [
            Route(.get, "/allocations", scopes: [.read], traits: .filtersByToken) {
                try await allocations($0)
            },
            Route(.get, "/allocations/{root}", scopes: [.read], traits: .filtersByToken) {
                try .json(await document(of: $0.cid(), as: $0.claim, seenBy: $0.token))
            },
            Route(
                .get, APIPath.claims(on: "{cid}"), scopes: [.read, .manage], traits: .filtersByToken
            ) { try await listClaims($0) },
        ]
        // Not a parameter of DELETE /pins: an older peer that ignored it would delete live claims.
        let deletion = Route(
            .delete, APIPath.removedPin(of: "{cid}"), scopes: [.manage],
            traits: [.audited, .filtersByToken]
        ) {
            try await removePin($0, sparesLive: true)
        }.honouring(.ifMatch)
        // ipfs-cluster's client uses the second form.
        return reads + [deletion] + writes(at: "/pins/{cid}") + writes(at: "/pins/ipfs/{cid}")
    }

    /// These handlers resolve names themselves, because a name may refer to a removed pin.
    private func writes(at path: String) -> [Route] {
        let (label, traits): (String, Route.Traits) = ("/pins/{cid}", [.audited, .filtersByToken])
        return [
            Route(.post, path, scopes: [.ingest, .manage], traits: traits, label: label) {
                try await addPin($0)
            }.honouring(.ifVersion),
            Route(.delete, path, scopes: [.manage], traits: traits, label: label) {
                try await removePin($0)
            }.honouring(.ifMatch),
            Route(
                .post, path + "/{path*}", scopes: [.ingest, .manage], traits: traits, label: label
            ) {
                _ = try $0.cid()
                throw Problem(
                    .notImplemented,
                    "a path below a root cannot be pinned; upload its content with POST /add")
            },
        ]
    }

    private func allocations(_ call: APICall) async throws -> Response {
        var reader = ListQuery(types: Set(PinType.allCases), limit: ListQuery.pageLimit)
        try reader.read(call.query())
        reader.token = call.token
        let selection = reader
        guard !selection.isRemoved else {
            let pins = try await driver.read { state in
                state.removedPins(named: selection.name, owner: selection.owner, seenBy: call.token)
                    .map { pin in
                        var document = PinDocument(pin)
                        document.size = state.storedRoot(pin.cid).map {
                            UInt64(clamping: $0.contentByteCount)
                        }
                        return document
                    }
            }
            return try .lines(pins)
        }
        let listing = PinListing<PinDocument>(driver: driver, query: selection) { pin, _ in
            PinDocument(pin)
        }
        return try await listing.response(on: call.context)
    }

    private func addPin(_ call: APICall) async throws -> Response {
        if call.token?.scopes.isDisjoint(with: [.ingest, .admin]) != true {
            if let response = try await fetch(call) { return response }
        } else if try call.query().contains(where: { $0.name == "fetch" && $0.value != "false" }) {
            throw Problem(.forbidden, "fetching content requires the ingest or admin scope")
        }
        // Only a fetch checks the newest version.
        try Safeguard.check(call, honouring: [])
        let query = try call.query().filter { $0.name != "owner" && $0.name != "fetch" }
        let parameters = try PinUpdateParameters(parsing: query, now: .now)
        let target = try await target(of: call, in: parameters.isUpdate ? .pinned : .removedFirst)
        guard parameters.isUpdate else {
            return try await restore(target, expecting: parameters.pin, for: call)
        }
        return try .json(await update(target, parameters, for: call))
    }

    func target(of call: APICall, in scope: VersionScope, isWrite: Bool = true) async throws
        -> Resolution
    {
        var target = try await resolver.resolve(
            call.argument, RootResolver.Context(call, in: scope, isWrite: isWrite))
        guard target.name == nil else { return target }
        // Another peer may have just added or removed a claim. Without quorum the command fails.
        _ = await driver.catchUp(within: .seconds(1))
        target.root = try await driver.read { [cid = target.root] in $0.storedCID(cid) }
        return target
    }

    func document(of cid: CID, as claim: ClaimID?, seenBy token: TokenRecord?) async throws
        -> PinDocument
    {
        guard let pin = try await driver.read({ $0.pin(for: cid, as: claim, seenBy: token) }) else {
            throw Self.notPinned(cid)
        }
        return PinDocument(pin).redacted(for: token)
    }

    static func notPinned(_ cid: CID) -> Problem {
        Problem(.pinNotFound, "\(cid) is not pinned; list pins with `ingest-cli pin ls`")
    }
}

extension PinsetState {
    /// The one version that a name means, or all claims on a CID.
    func claims(addressedBy target: Resolution) -> [Claim] {
        claims(on: target.root).filter { target.claim == nil || $0.id == target.claim?.id }
    }

    /// A claim with its own redundancy.
    func pinDocument(of claim: Claim) -> PinDocument? {
        record(of: claim, withOwnPolicy: true).map { PinDocument(pin(of: $0)) }
    }
}
