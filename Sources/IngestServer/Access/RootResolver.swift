import ClusterCore
import IngestAPI
import Multiformats
import Pinset

/// Replaces a pin name in a request's path with the CID of its newest version.
struct RootResolver {
    /// The roots that a name can refer to.
    private enum Scope {
        case pinned
        /// A restore prefers removed versions.
        case removedFirst
        /// An immediate removal after a normal one must not reach the previous version.
        case pinnedOrRemoved
    }

    let peer: LocalPeer
    /// `nil` without access control.
    let token: TokenRecord?

    /// The route with a CID in place of a name. Other routes are returned unchanged.
    func resolve(_ route: Route, _ target: RequestTarget) async throws -> Route {
        func cid(_ text: String) async throws -> String {
            try await resolve(text, of: route, try QueryString.parse(target.query))
        }
        switch route {
        case .allocation(let text): return .allocation(try await cid(text))
        case .pin(let text): return .pin(try await cid(text))
        case .recoverPin(let text): return .recoverPin(try await cid(text))
        case .removePin(let text): return .removePin(try await cid(text))
        case .shardTable(let text): return .shardTable(try await cid(text))
        case .receipt(let text): return .receipt(try await cid(text))
        // Longer paths address content below a root, which the route rejects.
        case .addPin(let text) where target.path.last == Array(text.utf8):
            return .addPin(try await cid(text))
        case .content(let path):
            let root = try await cid(String(decoding: path[0], as: UTF8.self))
            return .content([Array(root.utf8)] + path.dropFirst())
        default: return route
        }
    }

    private func resolve(_ text: String, of route: Route, _ query: [QueryItem]) async throws
        -> String
    {
        let cidError: CIDError
        do {
            _ = try CID(text)
            return text
        } catch {
            cidError = error
        }
        let owner = query.first { $0.name == "owner" && $0.value != "" }?.value
        // Another peer may have just acknowledged a newer version.
        let isCurrent = await peer.driver.catchUp(within: .seconds(2))
        let found = try await versions(text, owner: owner, in: try Self.scope(of: route, query))
        let name = "'\(text.prefix(255))'"
        guard isCurrent || (!found.isEmpty && !route.isChange) else {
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
        return newest.root.description
    }

    private static func scope(of route: Route, _ query: [QueryItem]) throws -> Scope {
        switch route {
        case .addPin: try StateRoutes.pinParameters(query).isUpdate ? .pinned : .removedFirst
        case .removePin where !query.contains(where: { $0.name == "keep-for" }): .pinnedOrRemoved
        default: .pinned
        }
    }

    /// The candidates, best first.
    private func versions(_ name: String, owner: String?, in scope: Scope) async throws
        -> [RootRecord]
    {
        let found = try await peer.driver.read { state -> [RootRecord] in
            let pinned = state.versions(named: name, owner: owner)
            if scope == .pinned { return pinned }
            let all = state.removedVersions(named: name, owner: owner) + pinned
            return scope == .removedFirst ? all : all.sorted { $0.isNewer(than: $1) }
        }
        // A token that cannot list pins must not learn other owners' CIDs from their names.
        guard let token, token.scopes.isDisjoint(with: [.read, .admin]) else { return found }
        return found.filter { $0.owner == token.id }
    }
}
