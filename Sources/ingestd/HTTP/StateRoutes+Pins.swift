import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension StateRoutes {
    func allocations(_ query: [QueryItem]) async throws -> Response {
        var reader = ListQuery(types: Set(PinType.allCases), limit: Self.pageLimit)
        try reader.read(query)
        let selection = reader
        guard !selection.isRemoved else {
            return try .lines(try await peer.driver.read { $0.removedPins }.map(Self.document))
        }
        let page = try await peer.driver.read {
            $0.pins(of: selection.types, after: selection.after, limit: selection.limit)
        }
        var response = try Response.lines(page.pins.map(Self.document))
        response.headers[.nextPage] = page.next?.description
        return response
    }

    func pinDocument(_ cid: CID) async throws -> PinDocument {
        guard let pin = try await firstPin(of: cid) else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; GET /allocations lists what is")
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
        document.shardSize = UInt64(pin.shardByteCount)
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

    /// Only what was uploaded can be pinned: there is no network to fetch other data from.
    func addPin(_ text: String, _ query: [QueryItem]) async throws -> Response {
        let name = text.hasPrefix("ipfs/") ? String(text.dropFirst(5)) : text
        let parts = name.split(separator: "/")
        let cid = try Self.cid(parts.first.map(String.init) ?? "")
        guard parts.count < 2 else {
            throw Problem(
                .notImplemented,
                "only whole roots are pinned, not what is at a path in them; add it with POST /add")
        }
        let wanted = try PinParameters(parsing: query, now: .now)
        var found = try await firstPin(of: cid)
        // One that was added again for a while may have been pinned for longer.
        if found == nil || found?.expireAt != nil, try await bringBack(cid) {
            found = try await firstPin(of: cid)
        }
        guard let pin = found else {
            throw Problem(
                .pinNotFound,
                "\(cid) is not here, and data is not fetched from elsewhere; upload it with "
                    + "POST /add")
        }
        guard wanted.isMet(by: Self.document(pin)) else {
            throw Problem(
                .conflict,
                "\(cid) is pinned, with other options than these; they are changed by adding it again"
            )
        }
        return try .json(Self.document(pin))
    }

    /// - Returns: `false` for what was not removed, or is gone.
    private func bringBack(_ cid: CID) async throws -> Bool {
        let isThere = try await peer.driver.read { state in
            state.allRemovedRoots.contains { $0.record.root == cid }
        }
        guard isThere else { return false }
        try await peer.checkIsWritable()
        try await peer.perform(.restoreRoot(cid))
        return true
    }

    func removePin(_ cid: CID, _ query: [QueryItem]) async throws -> Response {
        try await peer.checkIsWritable()
        // The clock of this machine may be behind that of the others, which end what is over.
        let now = WallTime(
            milliseconds: try await peer.driver.read { max($0.logTime, .wallClock()) }
                .millisecondsSinceEpoch)
        let end = try Self.endOfKeeping(query, from: now)
        guard let pin = try await pinToRemove(cid) else {
            throw Problem(.pinNotFound, "\(cid) is not pinned; GET /pins lists what is")
        }
        guard pin.type == .meta || pin.type == .pin else {
            throw Problem(
                .conflict,
                "\(cid) is a \(pin.type.rawValue) of root \(pin.root); unpin the root instead")
        }
        guard let end else {
            try await peer.perform(.unpin(pin.root))
            return try .json(Self.document(pin))
        }
        try await peer.perform(.removeRoot(pin.root, until: LogTime(end)))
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
                .badParameter, "keep-for '\(text.prefix(40))' is not a span such as 24h or 30m")
        }
        return end
    }
}
