/// Where the service is and how it is talked to.
package struct ServiceConfiguration: Sendable {
    /// Scheme, host and port, without a slash at the end.
    package let baseURL: String
    /// Sent as `Authorization: Bearer`.
    package var token: String?
    /// File with the certificates, in PEM, that are trusted instead of the system's.
    package var certificateFile: String?
    /// How long nothing may arrive while an answer is awaited.
    package var idleTimeout = Duration.seconds(300)

    /// - Throws: `badAddress` when `address` is not `http://` or `https://` with a host.
    package init(address: String) throws(ClientError) {
        let separator = address.range(of: "://")
        let scheme = separator.map { address[..<$0.lowerBound].lowercased() }
        guard let separator, let scheme, scheme == "http" || scheme == "https" else {
            throw .badAddress(address, reason: "the scheme must be http:// or https://")
        }
        var rest = address[separator.upperBound...]
        while rest.last == "/" { rest.removeLast() }
        let isPlain = rest.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        guard !rest.isEmpty, isPlain, !rest.contains("?"), !rest.contains("#") else {
            throw .badAddress(address, reason: "the format is SCHEME://HOST[:PORT][/PREFIX]")
        }
        let authority = rest.prefix { $0 != "/" }
        // Behind the brackets of an IPv6 address.
        let host = authority.lastIndex(of: "]") ?? authority.startIndex
        if let colon = authority[host...].firstIndex(of: ":"),
            UInt16(authority[authority.index(after: colon)...]) == nil
        {
            throw .badAddress(address, reason: "the port must be a number up to 65535")
        }
        baseURL = "\(scheme)://\(rest)"
    }
}

extension String {
    /// First occurrence of `pattern`; the standard library has this only with Foundation.
    fileprivate func range(of pattern: String) -> Range<Index>? {
        var start = startIndex
        while start < endIndex {
            if self[start...].hasPrefix(pattern) {
                return start..<index(start, offsetBy: pattern.count)
            }
            start = index(after: start)
        }
        return nil
    }
}
