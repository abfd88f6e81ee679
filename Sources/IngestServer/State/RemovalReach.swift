import IngestAPI
import Multiformats
import Pinset

/// How much a removal may take (RFC 0057).
///
/// Unrelated datasets and the versions of one dataset can have the same root, and several tokens the
/// same name. Without `all=true`, such a removal is refused.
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

    /// An immediate removal cannot be undone, so it takes a live claim only if no other can be meant.
    ///
    /// - Parameter claims: Those on `root` that the caller may remove.
    func checkImmediate(_ claims: [Claim], on root: CID, in state: PinsetState) throws {
        guard !takesAll, claims.count > 1, claims.contains(where: \.isLive) else { return }
        let list = Self.list(claims.map { Self.describe($0, in: state) }.sorted())
        let removed =
            claims.allSatisfy(\.isLive)
            ? "" : "add --removed (DELETE /removed-pins) to delete only the removed ones, "
        throw Problem(
            .ambiguousReference,
            "\(root) is the root of \(claims.count) versions or pins: \(list). Nothing was deleted; "
                + "name one as NAME@VERSION, \(removed)or add --all (all=true) to delete all live ones"
        )
    }

    /// For an immediate removal, `latest` also finds a removed version. Elsewhere it means a live one.
    ///
    /// - Parameter claim: What `latest` has found.
    static func checkIsOnlyLatest(_ claim: Claim, in state: PinsetState) throws {
        guard !claim.isLive, let dataset = claim.version?.dataset,
            let live = state.version(.latest, of: dataset)
        else { return }
        throw Problem(
            .ambiguousReference,
            "the newest version, \(claim.reference), is already removed, and the newest live one is "
                + "\(live.reference). Nothing was deleted; name one of them")
    }

    /// A repeated removal must not reach another owner's dataset of the same name.
    static func checkOwnerIsNamed(of dataset: Dataset, in call: APICall, _ state: PinsetState)
        throws
    {
        guard let owner = dataset.owner, owner != call.token?.owner, try call.selectedOwner() == nil
        else { return }
        throw Problem(
            .conflict,
            "the dataset '\(dataset.name)' belongs to '\(state.ownerName(owner) ?? owner)'; to remove "
                + "it or one of its versions, name that owner with --owner or ?owner=")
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
