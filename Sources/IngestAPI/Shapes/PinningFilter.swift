import Multiformats

/// The query of a listing in the IPFS Pinning Service API.
package struct PinningFilter: Sendable {
    private enum Match: String, CaseIterable {
        case exact, iexact, partial, ipartial
    }

    private static let cidLimit = 10

    /// As version 1 CIDs; empty for all.
    package let cids: Set<CID>
    package let states: Set<PinningStatus.State>
    package let limit: Int
    private let name: String?
    private let match: Match
    package let before: WallTime?
    package let after: WallTime?
    private let meta: [String: String]

    package init(parsing items: [QueryItem]) throws {
        cids = Set(try Self.list("cid", in: items).map { try CID($0).asV1 })
        guard cids.count <= Self.cidLimit else {
            throw ParameterError.invalid(
                name: "cid", value: "\(cids.count) CIDs", expected: "at most \(Self.cidLimit)")
        }
        let named = try Self.list("status", in: items).map { try Self.state($0) }
        states = named.isEmpty ? [.pinned] : Set(named)
        var reader = try ParameterReader(items.filter { $0.name != "cid" && $0.name != "status" })
        limit = try reader.number("limit", in: 1...1000) ?? 10
        name = try reader.text("name")
        match = try reader.choice("match") ?? Match.exact
        before = try Self.time("before", &reader)
        after = try Self.time("after", &reader)
        meta = try reader.text("meta").map { try Self.metadata($0) } ?? [:]
        try reader.finish(known: [
            "cid", "status", "limit", "name", "match", "before", "after", "meta",
        ])
    }

    /// The name that every match has, if there is one.
    package var exactName: String? { match == .exact ? name : nil }

    /// Whether a pin within the time range can still fail to match.
    package var inspectsPins: Bool { name != nil || !meta.isEmpty }

    /// Checks everything but `cids`, which the caller looks up.
    package func matches(_ status: PinningStatus) -> Bool {
        if let before, status.created >= before { return false }
        if let after, status.created <= after { return false }
        return states.contains(status.status) && matchesName(status.pin.name ?? "")
            && meta.allSatisfy { status.pin.meta?[$0.key] == $0.value }
    }

    private func matchesName(_ candidate: String) -> Bool {
        guard let name else { return true }
        return switch match {
        case .exact: candidate == name
        case .iexact: candidate.lowercased() == name.lowercased()
        case .partial: candidate.contains(name)
        case .ipartial: candidate.lowercased().contains(name.lowercased())
        }
    }

    /// Some clients repeat the parameter, others separate values with commas.
    private static func list(_ name: String, in items: [QueryItem]) -> [String] {
        items.filter { $0.name == name }.flatMap { item -> [String] in
            (item.value ?? "").split(separator: ",", omittingEmptySubsequences: false).map {
                String($0)
            }
        }
    }

    private static func state(_ text: String) throws(ParameterError) -> PinningStatus.State {
        guard let state = PinningStatus.State(rawValue: text) else {
            throw .invalid(
                name: "status", value: text, expected: "queued, pinning, pinned or failed")
        }
        return state
    }

    private static func time(_ name: String, _ reader: inout ParameterReader) throws(ParameterError)
        -> WallTime?
    {
        guard let text = try reader.text(name) else { return nil }
        guard let time = WallTime(text) else {
            throw .invalid(name: name, value: text, expected: "a time such as 2030-01-31T12:00:00Z")
        }
        return time
    }

    private static func metadata(_ text: String) throws(ParameterError) -> [String: String] {
        do {
            return try JSONBody.decode([String: String].self, from: Array(text.utf8))
        } catch {
            throw .invalid(name: "meta", value: text, expected: "a JSON object with string values")
        }
    }
}
