import IngestAPI
import Multiformats
import Pinset

/// How much a removal by CID or by token name may take.
///
/// Unrelated datasets can have the same root, and several tokens the same name. Without `all=true`,
/// such a removal is refused.
package struct RemovalReach: Sendable {
    /// A dataset, or the plain pin of one owner.
    private struct Subject: Hashable {
        let dataset: DatasetID?
        let owner: String?
    }

    private static let listedCount = 10

    private let takesAll: Bool

    package init(of call: APICall) throws {
        let text = try call.query().first { $0.name == "all" }.map { $0.value ?? "" }
        guard [nil, "true", "false"].contains(text) else {
            throw Problem(.badParameter, "all must be true or false")
        }
        takesAll = text == "true"
    }

    /// - Parameter claims: Those on `root` that the caller may remove.
    package func check(_ claims: [Claim], on root: CID, in state: PinsetState) throws {
        let subjects = Set(claims.map { Subject(dataset: $0.version?.dataset, owner: $0.owner) })
        guard !takesAll, subjects.count > 1 else { return }
        let list = Self.list(claims.map { Self.describe($0, in: state) }.sorted())
        throw Problem(
            .ambiguousReference,
            "\(root) is the root of \(subjects.count) datasets or pins: \(list). Nothing was "
                + "removed; name one as NAME@VERSION, or use `ingest-cli pin rm --all` (all=true)")
    }

    /// - Parameter tokens: Those that have the name and have not expired.
    func check(_ tokens: [TokenRecord], named name: String) throws {
        guard !takesAll, tokens.count > 1 else { return }
        let list = Self.list(tokens.map { $0.label.isEmpty ? $0.id : "\($0.id) (\($0.label))" })
        throw Problem(
            .conflict,
            "\(tokens.count) tokens are named '\(name)': \(list). Nothing was revoked; select one "
                + "by ID, or use --all (all=true)")
    }

    private static func describe(_ claim: Claim, in state: PinsetState) -> String {
        let name = claim.version.map { "\(claim.options.name)@\($0.number)" } ?? "a plain pin"
        let owner = claim.owner.map { "owner \(state.ownerName($0) ?? $0)" }
        let details = [owner, claim.isLive ? nil : "removed"].compactMap(\.self)
        return details.isEmpty ? name : "\(name) (\(details.joined(separator: ", ")))"
    }

    private static func list(_ items: [String]) -> String {
        let shown = items.prefix(listedCount).joined(separator: ", ")
        return items.count > listedCount ? "\(shown) and \(items.count - listedCount) more" : shown
    }
}
