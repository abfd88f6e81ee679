import HTTPTypes
import Hummingbird

/// The web origins whose pages may call the API. They must send their own token: credentials that
/// the browser has stored are never allowed.
package struct CORSPolicy: Sendable {
    private static let wildcard = "*"

    /// Results of `normalize`.
    let origins: Set<String>

    /// The origin as browsers send it, or `nil` unless it is `*` or `SCHEME://HOST[:PORT]`.
    package static func normalize(_ text: String) -> String? {
        if text == wildcard { return text }
        let syntax = /([a-z][a-z0-9+.-]*):\/\/([a-z0-9._-]+|\[[0-9a-f:.]+\])(?::([0-9]{1,5}))?\/?/
        guard text.allSatisfy(\.isASCII), let match = text.lowercased().wholeMatch(of: syntax)
        else { return nil }
        let (_, scheme, host, digits) = match.output
        guard let digits else { return "\(scheme)://\(host)" }
        guard let port = UInt16(digits), port > 0 else { return nil }
        let isDefault = scheme == "http" && port == 80 || scheme == "https" && port == 443
        return isDefault ? "\(scheme)://\(host)" : "\(scheme)://\(host):\(port)"
    }

    var allowsAnyOrigin: Bool { origins.contains(Self.wildcard) }

    /// Whether the operator has named the request's origin. The wildcard does not count.
    func trusts(_ request: HTTPRequest) -> Bool {
        request.headerFields[.origin].map { $0 != Self.wildcard && origins.contains($0) } ?? false
    }

    /// The response to a preflight from an allowed origin; `nil` for any other request.
    func preflight(_ request: HTTPRequest) -> Response? {
        let fields = request.headerFields
        guard request.method == .options, fields.contains(.accessControlRequestMethod),
            allowsAnyOrigin || trusts(request)
        else { return nil }
        var response = Response(status: .noContent)
        response.headers[.accessControlAllowMethods] = "GET, HEAD, OPTIONS, POST, PATCH, DELETE"
        response.headers[.accessControlAllowHeaders] = fields[.accessControlRequestHeaders]
        response.headers[.accessControlMaxAge] = "600"
        return response
    }

    /// Lets an allowed origin read a response and all of its headers.
    func addHeaders(to headers: inout HTTPFields, for request: HTTPRequest) {
        guard !origins.isEmpty else { return }
        if !allowsAnyOrigin { headers[.vary] = headers[.vary].map { $0 + ", Origin" } ?? "Origin" }
        guard allowsAnyOrigin || trusts(request) else { return }
        headers[.accessControlExposeHeaders] = Self.wildcard
        headers[.accessControlAllowOrigin] =
            allowsAnyOrigin ? Self.wildcard : request.headerFields[.origin]
    }
}
