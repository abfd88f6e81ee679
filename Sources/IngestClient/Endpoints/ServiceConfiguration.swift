import IngestAPI

/// Where the service is and how it is talked to.
package struct ServiceConfiguration: Sendable {
    /// Scheme, host, port and path prefix, without a trailing slash.
    package let baseURL: String
    let authority: Authority
    /// Sent as `Authorization: Bearer`.
    package var token: String?
    /// The token may go to an `http://` address that is not loopback.
    package var allowsInsecureHTTP = false
    /// File with the certificates, in PEM, that are trusted instead of the system's.
    package var caFile: (path: String, text: String)?
    /// Reads that file again. `nil` if it cannot be read, or is a pipe.
    package var reloadCAFile: @Sendable () -> String? = { nil }
    package var proxy: ForwardProxy?
    /// How long nothing may arrive while an answer is awaited.
    package var idleTimeout = Duration.seconds(300)
    /// The other addresses of the service, which can take over from a server that hangs.
    var alternatives: [String] = []

    var usesTLS: Bool { baseURL.hasPrefix("https:") }

    /// - Throws: If the token would cross a network unencrypted.
    func checkProtectsToken() throws(ClientError) {
        guard token == nil || usesTLS || authority.isLoopback || allowsInsecureHTTP else {
            throw .exposesToken(address: baseURL)
        }
    }

    /// - Throws: `badAddress` when `address` is not `http://` or `https://` with a host.
    package init(address: String) throws(ClientError) {
        let address = TextFile.trimmed(address)
        let separator = address.firstRange(of: "://")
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
        guard !rest.prefix(while: { $0 != "/" }).contains("@") else {
            throw .badAddress(address, reason: "it cannot contain credentials; use --token-file")
        }
        guard !rest.prefix(while: { $0 != "/" }).contains(","),
            String(rest).firstRange(of: "/,") == nil
        else {
            throw .badAddress(address, reason: "each address of a list needs its own scheme")
        }
        guard let authority = Authority(rest.prefix { $0 != "/" }) else {
            throw .badAddress(
                address, reason: "it needs a host, and the port must be a number up to 65535")
        }
        self.authority = authority
        baseURL = "\(scheme)://\(rest)"
    }

    /// Splits a comma-separated list of addresses. A comma that no scheme follows belongs to a path.
    package static func all(in list: String) throws(ClientError) -> [ServiceConfiguration] {
        var addresses: [String] = []
        for part in list.split(separator: ",", omittingEmptySubsequences: false).map(String.init) {
            if addresses.isEmpty || part.firstRange(of: "://") != nil {
                addresses.append(part)
            } else {
                addresses[addresses.count - 1] += "," + part
            }
        }
        return try addresses.map(ServiceConfiguration.init)
    }
}
