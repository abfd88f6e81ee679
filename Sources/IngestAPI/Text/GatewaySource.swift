import Foundation

/// An entry of the setting `pin.sources`.
package struct GatewaySource: Equatable, Sendable {
    /// Without credentials or a trailing slash.
    package let url: String
    package let authorization: String?

    package init?(_ text: String) {
        // A decoded component is also absent if it is not valid UTF-8, so this uses the encoded ones.
        guard var parts = URLComponents(string: text.trimmingCharacters(in: .whitespaces)),
            ["http", "https"].contains(parts.scheme?.lowercased()), parts.host?.isEmpty == false,
            (1...65535).contains(parts.port ?? 1), parts.percentEncodedQuery == nil,
            parts.percentEncodedFragment == nil
        else { return nil }
        guard let user = (parts.percentEncodedUser ?? "").removingPercentEncoding,
            let password = (parts.percentEncodedPassword ?? "").removingPercentEncoding
        else { return nil }
        var authorization: String?
        if !user.isEmpty || !password.isEmpty {
            authorization =
                user.isEmpty || parts.password == nil
                ? "Bearer " + user + password
                : "Basic " + Data("\(user):\(password)".utf8).base64EncodedString()
        }
        parts.user = nil
        parts.password = nil
        guard var url = parts.string,
            (authorization ?? "").utf8.allSatisfy({ (0x20..<0x7F).contains($0) })
        else { return nil }
        while url.hasSuffix("/") { url.removeLast() }
        if parts.percentEncodedPath.split(separator: "/").last == "ipfs" {
            url.removeLast("/ipfs".count)
        }
        self.url = url
        self.authorization = authorization
    }
}
