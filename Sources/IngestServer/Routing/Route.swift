import HTTPTypes
import Hummingbird
import Pinset

/// One operation of the API: its method and path, who may call it and when, and its handler.
package struct Route: Sendable {
    /// How current the replicated state must be when the handler runs.
    package enum Freshness: Sendable {
        /// Never waits for the log.
        case local
        /// Catches up and reruns the handler after a 404, which must have had no effect.
        case onMiss
        /// Catches up first, because clients do not know which peer they reach.
        case current
    }

    /// The phases of the peer in which the route is served.
    package enum Availability: Sendable {
        /// The route concerns only this process.
        case always
        /// Also while the peer waits for quorum after a restart.
        case withStaleState
        case whenReady
    }

    package struct Traits: OptionSet, Sendable {
        package let rawValue: Int

        package init(rawValue: Int) { self.rawValue = rawValue }

        /// Requests are written to the audit log. Implied for writes that require an admin.
        package static let audited = Traits(rawValue: 1 << 0)
        /// The caller's token is recorded as the owner of the upload.
        package static let beginsUpload = Traits(rawValue: 1 << 1)
        /// Other peers may forward requests to this peer's peer port.
        static let forwardable = Traits(rawValue: 1 << 2)
        /// Errors have Kubo's shape.
        package static let kuboErrors = Traits(rawValue: 1 << 3)
        /// Errors have the shape of the Pinning Service API.
        package static let pinningErrors = Traits(rawValue: 1 << 4)

        // A token that is restricted to datasets gets 403 unless the route has one of the following.

        /// The handler shows and changes only what the token may see, or nothing about datasets.
        package static let filtersByToken = Traits(rawValue: 1 << 5)
        /// The handler concerns only `{root}`, and runs only if the token may see a claim on it. It
        /// must not show the root's other claims.
        static let needsVisibleRoot = Traits(rawValue: 1 << 6)
    }

    let method: HTTPRequest.Method
    package let pattern: PathPattern
    /// A token needs one of these scopes, or `admin`. Empty for a public route.
    let scopes: Set<AccessScope>
    let freshness: Freshness
    let availability: Availability
    let traits: Traits
    /// The path in metrics and in the OpenAPI description.
    package let label: String
    package let handler: @Sendable (APICall) async throws -> Response
    /// A request other than a GET, HEAD or OPTIONS is refused if it has any other safeguard.
    private(set) var safeguards: Safeguards = []

    /// By default a read is `current` and served with stale state; a write is `onMiss` and is
    /// served only when the peer is ready.
    package init(
        _ method: HTTPRequest.Method, _ pattern: String, scopes: Set<AccessScope>,
        freshness: Freshness? = nil, availability: Availability? = nil, traits: Traits = [],
        label: String? = nil, handler: @escaping @Sendable (APICall) async throws -> Response
    ) {
        let isRead = method == .get || method == .head
        let path = PathPattern(pattern)
        self.method = method
        self.pattern = path
        self.scopes = scopes
        self.freshness = freshness ?? (isRead ? .current : .onMiss)
        self.availability =
            availability ?? (isRead || method == .options ? .withStaleState : .whenReady)
        self.traits = !isRead && scopes == [.admin] ? traits.union(.audited) : traits
        self.label = label ?? path.label
        self.handler = handler
    }

    /// Declares the conditions and checksums that the handler checks.
    package func honouring(_ safeguards: Safeguards) -> Route {
        var route = self
        route.safeguards = safeguards
        return route
    }
}
