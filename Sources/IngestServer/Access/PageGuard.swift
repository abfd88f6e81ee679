import HTTPTypes
import IngestAPI
import NIOCore

/// Keeps pages of others from using the service through the browser of somebody who can reach it.
///
/// What a page sends to another site carries no token, but where none is asked for, or the browser remembers one as a
/// password, it would do. As Go's `http.CrossOriginProtection`.
struct PageGuard: Sendable {
    /// By which the service may be called besides its addresses; `nil` for any: somebody who has made a name of his own
    /// mean this machine has no token.
    let names: Set<String>?
    var cors = CORSPolicy(origins: [])

    /// - Parameter isHostKnown: The listener's own settings allow the request's host name.
    /// - Throws: A `Problem` for what another site's page seems to have sent.
    func check(_ head: HTTPRequest, isHostKnown: Bool = false) throws {
        let authority = head.authority ?? ""
        if let names, !isHostKnown, !Self.isAddress(authority) {
            let name = Self.host(of: authority)
            guard name == "localhost" || name.hasSuffix(".localhost") || names.contains(name) else {
                throw Problem(
                    .forbidden,
                    "host name '\(name.prefix(100))' is not allowed; connect by IP address, or add the name to api.names"
                )
            }
        }
        if cors.trusts(head) { return }
        // A page needs a preflight to send a bearer token. If every origin passes preflights and
        // tokens are not verified, the header proves nothing.
        let hasBearer = head.headerFields[.authorization]?.lowercased().hasPrefix("bearer ") == true
        if hasBearer, names == nil || !cors.allowsAnyOrigin { return }
        guard ![.get, .head, .options].contains(head.method) else { return }
        let site = head.headerFields[.secFetchSite]
        let origin = head.headerFields[.origin]
        let isOwn =
            site.map { ["same-origin", "none"].contains($0) }
            // Browsers that do not say it, and programs, which have no origin.
            ?? origin.map { $0.split(separator: "/").last.map(String.init) == authority } ?? true
        guard isOwn else {
            throw Problem(
                .forbidden,
                "cross-origin write requests are not allowed (origin: \(origin?.prefix(100) ?? "unknown")); list trusted origins in api.cors-origins"
            )
        }
    }

    private static func host(of authority: String) -> String {
        let name = authority.lowercased().prefix { $0 != ":" }
        return String(name.last == "." ? name.dropLast() : name)
    }

    /// Whether it is an IP address, with a port or without.
    private static func isAddress(_ authority: String) -> Bool {
        let text =
            authority.first == "["
            ? authority.dropFirst().prefix { $0 != "]" } : authority.prefix { $0 != ":" }
        return (try? SocketAddress(ipAddress: String(text), port: 0)) != nil
    }
}

extension HTTPField.Name {
    fileprivate static let secFetchSite = HTTPField.Name("Sec-Fetch-Site")!
}
