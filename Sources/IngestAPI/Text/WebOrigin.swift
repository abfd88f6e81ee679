/// An entry of the setting `api.cors-origins`.
package enum WebOrigin {
    package static let wildcard = "*"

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
}
