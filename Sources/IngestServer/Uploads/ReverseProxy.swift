import HTTPTypes
import IngestAPI

/// Adapts responses to a reverse proxy. Clients can forge these headers, so they grant no access.
enum ReverseProxy {
    private static let prefixHeader = HTTPField.Name("X-Forwarded-Prefix")!

    /// Whether the request has a forwarding header. `FormerVersionHandler` adds one for HTTP/1.0.
    static func isDetected(in headers: HTTPFields) -> Bool {
        headers.contains { field in
            let name = field.name.canonicalName
            return name.hasPrefix("x-forwarded-")
                || ["forwarded", "via", "x-real-ip"].contains(name)
        }
    }

    /// Rewrites the `Location` of an upload so that it also works under a path prefix.
    ///
    /// If the proxy does not announce a prefix, tus and IETF clients get a relative reference,
    /// and so does a request to `/add/NAME/PATH`.
    /// Other clients keep `/uploads/ID`, because scripts append it to their base URL.
    static func location(_ location: String, for request: HTTPRequest) -> String {
        let headers = request.headerFields
        let isOfFile = request.path?.hasPrefix(APIPath.add + "/") == true
        guard isOfFile || location.hasPrefix(APIPath.uploads + "/") else { return location }
        if let prefix = prefix(in: headers) { return prefix + location }
        guard isDetected(in: headers),
            isOfFile || headers.contains(.tusResumable)
                || headers.contains(.uploadDraftInteropVersion)
        else { return location }
        let depth = (request.path ?? "").prefix { $0 != "?" }.dropFirst().count { $0 == "/" }
        return String(repeating: "../", count: depth) + location.dropFirst()
    }

    /// The announced prefix, if it is a plain path that cannot lead to another host.
    private static func prefix(in headers: HTTPFields) -> String? {
        guard let text = headers[prefixHeader], text.hasPrefix("/"),
            text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/-._~%".contains($0)) })
        else { return nil }
        return text.split(separator: "/").map { "/\($0)" }.joined()
    }
}
