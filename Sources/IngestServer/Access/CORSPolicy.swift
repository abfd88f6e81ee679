import HTTPTypes
import Hummingbird
import IngestAPI

/// The web origins whose pages may call the API. They must send their own token: credentials that
/// the browser has stored are never allowed.
package struct CORSPolicy: Sendable {
    /// Results of `WebOrigin.normalize`.
    let origins: Set<String>

    var allowsAnyOrigin: Bool { origins.contains(WebOrigin.wildcard) }

    /// Whether the operator has named the request's origin. The wildcard does not count.
    func trusts(_ request: HTTPRequest) -> Bool {
        request.headerFields[.origin].map { $0 != WebOrigin.wildcard && origins.contains($0) }
            ?? false
    }

    /// The response to a preflight from an allowed origin; `nil` for any other request.
    func preflight(_ request: HTTPRequest) -> Response? {
        let fields = request.headerFields
        guard request.method == .options, fields.contains(.accessControlRequestMethod),
            allowsAnyOrigin || trusts(request)
        else { return nil }
        var response = Response(status: .noContent)
        response.headers[.accessControlAllowMethods] =
            "GET, HEAD, OPTIONS, POST, PUT, PATCH, DELETE"
        response.headers[.accessControlAllowHeaders] = fields[.accessControlRequestHeaders]
        response.headers[.accessControlMaxAge] = "600"
        return response
    }

    /// Lets an allowed origin read a response and all of its headers.
    func addHeaders(to headers: inout HTTPFields, for request: HTTPRequest) {
        guard !origins.isEmpty else { return }
        if !allowsAnyOrigin { headers[.vary] = headers[.vary].map { $0 + ", Origin" } ?? "Origin" }
        guard allowsAnyOrigin || trusts(request) else { return }
        headers[.accessControlExposeHeaders] = WebOrigin.wildcard
        headers[.accessControlAllowOrigin] =
            allowsAnyOrigin ? WebOrigin.wildcard : request.headerFields[.origin]
    }
}
