import ClusterCore
import IngestAPI
import Pinset
import ShardReading

/// What applies to a token that is restricted to datasets, besides its scopes.
extension AccessControl {
    /// Refuses a restricted token unless the route declares that it handles one.
    func checkRestriction(of token: TokenRecord, on route: Route) async throws {
        guard token.isRestricted else { return }
        guard !route.traits.isDisjoint(with: [.filtersByToken, .needsVisibleRoot]) else {
            throw Problem(
                .forbidden,
                "the token is restricted to certain datasets, but this request can concern others; "
                    + "use a token without that restriction")
        }
    }

    /// Responds in the same way to a root that is hidden from the token and to one that is unknown.
    func checkRoot(of call: APICall) async throws {
        guard let token = call.token, token.isRestricted else { return }
        let root = try call.cid()
        if try await driver.read(.committed, { $0.maySee(root: root, with: token) }) { return }
        // Another peer may have just acknowledged it.
        guard await driver.catchUp(within: .seconds(1)) else {
            throw Problem(
                .unavailable,
                "not found on this server, but its state may be stale because the cluster log is "
                    + "unreachable; retry, or use another server")
        }
        if try await driver.read(.committed, { $0.maySee(root: root, with: token) }) { return }
        throw Problem(.pinNotFound, "\(root) is not a version of a dataset that the token may see")
    }
}
