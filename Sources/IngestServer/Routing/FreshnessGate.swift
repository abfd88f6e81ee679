import HTTPTypes
import Hummingbird
import IngestAPI
import PeerRuntime

/// Lets a handler see everything that any peer has acknowledged.
///
/// If the log is unreachable, the handler uses the local state, but a 404 becomes a 503.
package struct FreshnessGate: Sendable {
    private static let timeout = Duration.seconds(1)

    let driver: any ReplicatedState
    /// Makes the local shards of newly applied roots readable.
    let makeReadable: @Sendable () async throws -> Void

    package init(
        driver: any ReplicatedState, makeReadable: @escaping @Sendable () async throws -> Void
    ) {
        self.driver = driver
        self.makeReadable = makeReadable
    }

    package func run(_ route: Route, _ call: APICall) async throws -> Response {
        guard route.freshness != .local else { return try await route.handler(call) }
        var isFresh = false
        if route.freshness == .current { isFresh = await driver.catchUp(within: Self.timeout) }
        do {
            return try await route.handler(call)
        } catch {
            guard !isFresh, Problem(error).status == .notFound else { throw error }
            guard await driver.catchUp(within: Self.timeout) else {
                throw Problem(
                    .unavailable,
                    "not found on this server, but its state may be stale because the "
                        + "cluster log is unreachable; retry, or use another server")
            }
        }
        try await makeReadable()
        return try await route.handler(call)
    }
}
