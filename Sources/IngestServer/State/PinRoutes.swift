import ClusterCore
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension HTTPField.Name {
    /// Whether `POST /pins/{root}` undid a removal.
    static let pinRestored = HTTPField.Name("X-Pin-Restored")!
}

extension StateRoutes {
    func allocations(_ query: [QueryItem]) async throws -> Response {
        var reader = ListQuery(types: Set(PinType.allCases), limit: Self.pageLimit)
        try reader.read(query)
        let selection = reader
        guard !selection.isRemoved else {
            let pins = try await peer.driver.read { state -> [PinRecord] in
                let selected = Set(
                    state.removedVersions(named: selection.name, owner: selection.owner).map(\.root)
                )
                return state.removedPins.filter { selected.contains($0.root) }
            }
            return try .lines(pins.map(Self.document))
        }
        let page = try await peer.driver.read { selection.page(in: $0) }
        var response = try Response.lines(page.pins.map(Self.document))
        response.headers[.nextPage] = page.next?.description
        return response
    }

    func pinDocument(_ cid: CID) async throws -> PinDocument {
        guard let pin = try await firstPin(of: cid) else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; list pins with `ingest-cli pin ls`")
        }
        return Self.document(pin)
    }

    private func firstPin(of cid: CID) async throws -> PinRecord? {
        try await peer.driver.read { state in state.pins(for: cid).first }
    }

    private static func document(_ pin: PinRecord) -> PinDocument {
        let kind: PinKind =
            switch pin.type {
            case .pin: .pin
            case .meta: .meta
            case .clusterDAG: .clusterDAG
            case .shard: .shard
            }
        var document = PinDocument(cid: pin.cid.description, type: kind)
        document.name = pin.name
        document.replicationFactorMin = pin.replicationFactorMin
        document.replicationFactorMax = pin.replicationFactorMax
        document.mode = pin.mode == .recursive ? "recursive" : "direct"
        document.shardSize = UInt64(
            pin.type == .shard ? pin.shardByteCount : pin.shardLimitByteCount ?? 0)
        document.userAllocations = pin.userAllocations.map(\.description)
        document.expireAt = pin.expireAt.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        document.metadata = pin.metadata.dictionary
        document.origins = pin.origins
        document.allocations = pin.allocations.map(\.description)
        document.maxDepth = pin.maxDepth
        document.reference = pin.reference?.description
        document.timestamp = WallTime(milliseconds: pin.timestamp.millisecondsSinceEpoch)
        return document
    }

    /// The query of `POST /pins/{root}`, without the part that `RootResolver` consumes.
    static func pinParameters(_ query: [QueryItem]) throws -> PinUpdateParameters {
        try PinUpdateParameters(parsing: query.filter { $0.name != "owner" }, now: .now)
    }

    /// Only what was uploaded can be pinned: there is no network to fetch other data from.
    func addPin(_ text: String, _ query: [QueryItem], by token: TokenRecord?) async throws
        -> Response
    {
        let name = text.hasPrefix("ipfs/") ? String(text.dropFirst(5)) : text
        let parts = name.split(separator: "/")
        let cid = try Self.cid(parts.first.map(String.init) ?? "")
        guard parts.count < 2 else {
            throw Problem(
                .notImplemented,
                "a path below a root cannot be pinned; upload its content with POST /add")
        }
        let parameters = try Self.pinParameters(query)
        guard parameters.isUpdate else {
            return try await restorePin(cid, expecting: parameters.pin)
        }
        let caller = PinCaller(token: token?.id, isAdmin: token?.scopes.contains(.admin) ?? true)
        return try await updatePin(cid, parameters, by: caller)
    }

    private func updatePin(_ cid: CID, _ parameters: PinUpdateParameters, by caller: PinCaller)
        async throws -> Response
    {
        try await peer.checkIsWritable()
        try await peer.versions.require(version: 2, for: "updating a pin")
        let change = try PinChange(parameters, now: try await peer.clock.synchronizeClusterTime())
        let root = try await peer.driver.read(.linearizable) { $0.root(cid)?.root ?? cid }
        try await peer.driver.perform(.updatePin(root, change, by: caller))
        try await peer.reconciler.recorder.record(root)
        return try .json(try await pinDocument(root))
    }

    private func restorePin(_ cid: CID, expecting wanted: PinParameters) async throws -> Response {
        // Another peer may have just removed it.
        _ = await peer.driver.catchUp(within: .seconds(1))
        let before = try await firstPin(of: cid)
        var found = before
        // One that was added again for a while may have been pinned for longer.
        if found == nil || found?.expireAt != nil, try await bringBack(cid) {
            found = try await firstPin(of: cid)
        }
        guard let pin = found else {
            throw Problem(
                .pinNotFound,
                "\(cid) is not stored, and ingestd does not fetch content; upload it with "
                    + "POST /add")
        }
        guard wanted.isMet(by: Self.document(pin)) else {
            throw Problem(
                .conflict,
                "\(cid) is pinned with different options; add update=true to change them"
            )
        }
        var response = try Response.json(Self.document(pin))
        response.headers[.pinRestored] = "\(pin != before)"
        return response
    }

    /// - Returns: `false` for what was not removed, or is gone.
    private func bringBack(_ cid: CID) async throws -> Bool {
        let isThere = try await peer.driver.read { state in
            state.allRemovedRoots.contains { $0.record.root == cid }
        }
        guard isThere else { return false }
        try await peer.checkIsWritable()
        try await peer.driver.perform(.restoreRoot(cid))
        try await peer.reconciler.recorder.record(cid)
        return true
    }

    func removePin(_ cid: CID, _ query: [QueryItem]) async throws -> Response {
        try await peer.checkIsWritable()
        // The clock of this machine may be behind that of the others, which end what is over.
        let now = WallTime(
            milliseconds: try await peer.clock.synchronizeClusterTime().millisecondsSinceEpoch)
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
            try await peer.driver.perform(.unpin(pin.root))
            return try .json(Self.document(pin))
        }
        try await peer.driver.perform(.removeRoot(pin.root, until: LogTime(end)))
        do {
            try await peer.reconciler.recorder.record(pin.root)
        } catch {
            // Removal must work on a full disk.
            peer.log.warning(
                "cannot update the root record; retrying in the background",
                metadata: ["root": "\(pin.root)", "error": "\(error)"])
        }
        var document = Self.document(pin)
        document.expireAt = end
        return try .json(document)
    }

    /// What was removed before can still be ended at once.
    private func pinToRemove(_ cid: CID) async throws -> PinRecord? {
        try await peer.driver.read { state in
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
