import ClusterCore
import ErasureCoding
import HTTPTypes
import Hummingbird
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import UploadService

extension HTTPField.Name {
    /// Whether `POST /pins/{root}` undid a removal.
    static let pinRestored = HTTPField.Name("X-Pin-Restored")!
}

/// Lists, updates, removes and restores pins.
struct PinRoutes: Sendable {
    let driver: any ReplicatedState
    let clock: ClusterClock
    let versions: VersionGate
    let recorder: RootRecorder
    let owners: Owners
    let log: Logger
    /// Queues a fetch if the request has `fetch=true`; otherwise returns `nil`.
    let fetch: @Sendable (APICall) async throws -> Response?

    var routes: [Route] {
        let reads = [
            Route(.get, "/allocations", scopes: [.read]) { try await allocations($0) },
            Route(.get, "/allocations/{root}", scopes: [.read]) {
                try .json(await pinDocument($0.cid()))
            },
        ]
        // ipfs-cluster's client uses the second form.
        return reads + writes(at: "/pins/{cid}") + writes(at: "/pins/ipfs/{cid}")
    }

    /// These handlers resolve names themselves, because a name may refer to a removed pin.
    private func writes(at path: String) -> [Route] {
        let label = "/pins/{cid}"
        return [
            Route(.post, path, scopes: [.ingest], traits: .audited, label: label) {
                try await addPin($0)
            },
            Route(.delete, path, scopes: [.admin], label: label) { try await removePin($0) },
            Route(.post, path + "/{path*}", scopes: [.ingest], traits: .audited, label: label) {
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
        let selection = reader
        guard !selection.isRemoved else {
            let pins = try await driver.read { state -> [PinRecord] in
                let selected = Set(
                    state.removedVersions(named: selection.name, owner: selection.owner).map(\.root)
                )
                return state.removedPins.filter { selected.contains($0.root) }
            }
            return try .lines(pins.map { PinDocument($0) })
        }
        let listing = PinListing<PinDocument>(driver: driver, query: selection) { pin, _ in
            PinDocument(pin)
        }
        return try await listing.response(on: call.context)
    }

    private func pinDocument(_ cid: CID) async throws -> PinDocument {
        guard let pin = try await firstPin(of: cid) else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; list pins with `ingest-cli pin ls`")
        }
        return PinDocument(pin)
    }

    private func firstPin(of cid: CID) async throws -> PinRecord? {
        try await driver.read { state in state.pins(for: cid).first }
    }

    /// - Throws: When an operator has said that nothing is to be added or removed.
    private func checkIsWritable() async throws {
        let isReadOnly = try await driver.read { $0.modes.contains(.readOnly) }
        guard isReadOnly else { return }
        throw Problem(
            .readOnly,
            "the cluster is read-only; retry after the operator runs `ingest-cli read-only off`",
            retryAfterSeconds: 60)
    }

    private func addPin(_ call: APICall) async throws -> Response {
        if let response = try await fetch(call) { return response }
        let query = try call.query().filter { $0.name != "owner" && $0.name != "fetch" }
        let parameters = try PinUpdateParameters(parsing: query, now: .now)
        let cid = try await RootResolver(driver: driver).resolve(
            call, in: parameters.isUpdate ? .pinned : .removedFirst, forWrite: true)
        guard parameters.isUpdate else {
            return try await restorePin(cid, expecting: parameters.pin, for: call)
        }
        return try await updatePin(cid, parameters, for: call)
    }

    private func updatePin(_ cid: CID, _ parameters: PinUpdateParameters, for call: APICall)
        async throws -> Response
    {
        try await checkIsWritable()
        try await versions.require(version: 2, for: "updating a pin")
        let change = try PinChange(parameters, now: try await clock.synchronizeClusterTime())
        if change.erasure != nil { try ErasureCodec.checkAvailable() }
        let root = try await driver.read(.linearizable) { $0.root(cid)?.root ?? cid }
        try await owners.withinQuotas(requestedBy: call.caller) {
            $0.charges(ofUpdating: root, with: change, by: call.caller)
        } perform: {
            try await driver.perform(.updatePin(root, change, by: call.caller))
        }
        try await recorder.record(root)
        return try .json(try await pinDocument(root).redacted(for: call.token))
    }

    private func restorePin(_ cid: CID, expecting wanted: PinParameters, for call: APICall)
        async throws -> Response
    {
        // Another peer may have just removed it.
        _ = await driver.catchUp(within: .seconds(1))
        let before = try await firstPin(of: cid)
        var found = before
        // One that was added again for a while may have been pinned for longer.
        if found == nil || found?.expireAt != nil, try await bringBack(cid, for: call.caller) {
            found = try await firstPin(of: cid)
        }
        guard let pin = found else {
            throw Problem(
                .pinNotFound,
                "\(cid) is not pinned; upload it with POST /add, or add fetch=true to fetch it")
        }
        let document = PinDocument(pin).redacted(for: call.token)
        guard wanted.isMet(by: document) else {
            throw Problem(
                .conflict,
                "\(cid) is pinned with different options; add update=true to change them"
            )
        }
        var response = try Response.json(document)
        response.headers[.pinRestored] = "\(pin != before)"
        return response
    }

    /// - Returns: `false` for what was not removed, or is gone.
    private func bringBack(_ cid: CID, for caller: PinCaller) async throws -> Bool {
        let isThere = try await driver.read { state in
            state.contentUploads(of: cid).contains {
                state.savedPin(using: $0)?.removedUntil != nil
            }
        }
        guard isThere else { return false }
        try await checkIsWritable()
        try await owners.withinQuotas(requestedBy: caller) {
            $0.charges(ofRestoring: cid)
        } perform: {
            try await driver.perform(.restoreRoot(cid))
        }
        try await recorder.record(cid)
        return true
    }

    private func removePin(_ call: APICall) async throws -> Response {
        let query = try call.query()
        let isRestorable = query.contains { $0.name == "keep-for" }
        let cid = try await RootResolver(driver: driver).resolve(
            call, in: isRestorable ? .pinned : .pinnedOrRemoved, forWrite: true)
        try await checkIsWritable()
        // The clock of this machine may be behind that of the others, which end what is over.
        let now = WallTime(
            milliseconds: try await clock.synchronizeClusterTime().millisecondsSinceEpoch)
        let end = try Self.endOfKeeping(query, from: now)
        guard let pin = try await pinToRemove(cid) else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; list pins with `ingest-cli pin ls`")
        }
        guard pin.type == .meta || pin.type == .pin else {
            throw Problem(
                .conflict,
                "\(cid) is a \(pin.type.rawValue) of root \(pin.root); unpin the root instead")
        }
        guard let end else {
            try await driver.perform(.unpin(pin.root))
            return try .json(PinDocument(pin))
        }
        try await remove(pin.root, restorableUntil: LogTime(end))
        var document = PinDocument(pin)
        document.expireAt = end
        return try .json(document)
    }

    /// Removes a root for a client that has no undo, with the default window of `ingest-cli pin rm`.
    func removeRestorably(_ root: CID) async throws {
        try await checkIsWritable()
        let now = try await clock.synchronizeClusterTime().millisecondsSinceEpoch
        try await remove(
            root, restorableUntil: LogTime(millisecondsSinceEpoch: now + 24 * 3_600_000))
    }

    private func remove(_ root: CID, restorableUntil end: LogTime) async throws {
        try await driver.perform(.removeRoot(root, until: end))
        do {
            try await recorder.record(root)
        } catch {
            // Removal must work on a full disk.
            log.warning(
                "cannot update the root record; retrying in the background",
                metadata: ["root": "\(root)", "error": "\(error)"])
        }
    }

    /// What was removed before can still be ended at once.
    private func pinToRemove(_ cid: CID) async throws -> PinRecord? {
        try await driver.read { state in
            state.pins(for: cid).first ?? state.removedPins.last { $0.root == cid }
        }
    }

    /// Until when a root that is removed can be brought back; `nil` where it cannot.
    private static func endOfKeeping(
        _ query: [QueryItem], from now: WallTime
    ) throws -> WallTime? {
        guard let text = query.first(where: { $0.name == "keep-for" })?.value else { return nil }
        guard let span = GoDuration.parse(text), span > .zero, let end = now.adding(span)
        else {
            throw Problem(
                .badParameter, "keep-for '\(text.prefix(40))' is not a duration such as 30m or 7d")
        }
        return end
    }
}
