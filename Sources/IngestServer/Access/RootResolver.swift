import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Resolves a CID, or a pin name to its newest version.
struct RootResolver: Sendable {
    /// The roots that a name can refer to.
    enum Scope {
        case pinned
        /// A restore prefers removed versions.
        case removedFirst
        /// An immediate removal after a normal one must not reach the previous version.
        case pinnedOrRemoved
    }

    let driver: any ReplicatedState

    /// Resolves the argument of a call, with its `owner` parameter and token.
    func resolve(_ call: APICall, in scope: Scope = .pinned, forWrite: Bool = false) async throws
        -> CID
    {
        let owner = try call.query().first { $0.name == "owner" && $0.value != "" }?.value
        return try await resolve(
            call.argument, owner: owner, token: call.token, in: scope, forWrite: forWrite)
    }

    /// - Parameter forWrite: Fail instead of resolving a name from state that may be stale.
    func resolve(
        _ text: String, owner: String?, token: TokenRecord?, in scope: Scope = .pinned,
        forWrite: Bool = false
    ) async throws -> CID {
        let cidError: CIDError
        do {
            return try CID(text)
        } catch {
            cidError = error
        }
        // Another peer may have just acknowledged a newer version.
        let isCurrent = await driver.catchUp(within: .seconds(2))
        var found = try await versions(text, owner: owner, in: scope)
        // A token that cannot list pins must not learn other owners' CIDs from their names.
        if let token { found.removeAll { !token.maySee(ownedBy: $0.owner) } }
        let name = "'\(text.prefix(255))'"
        guard isCurrent || (!found.isEmpty && !forWrite) else {
            throw Problem(
                .unavailable,
                "cannot resolve the name \(name): the replicated log is unreachable; retry or use the CID"
            )
        }
        guard let newest = found.first else {
            let owned = owner.map { " of owner '\($0.prefix(255))'" } ?? ""
            throw Problem(.badCID, "no pin\(owned) is named \(name), and it is \(cidError)")
        }
        let owners = Set(found.map { $0.owner ?? PinsetState.noOwner }).sorted()
        guard owners.count == 1 else {
            throw Problem(
                .conflict,
                "the name \(name) has several owners (\(owners.joined(separator: ", "))); select one "
                    + "with --owner or ?owner=, or use the CID")
        }
        return newest.root
    }

    /// The candidates, best first.
    private func versions(_ name: String, owner: String?, in scope: Scope) async throws
        -> [RootRecord]
    {
        try await driver.read { state -> [RootRecord] in
            let pinned = state.versions(named: name, owner: owner)
            if scope == .pinned { return pinned }
            let all = state.removedVersions(named: name, owner: owner) + pinned
            return scope == .removedFirst ? all : all.sorted { $0.isNewer(than: $1) }
        }
    }
}
