import IngestAPI

/// An HTTP proxy that tunnels TLS connections with CONNECT.
package struct ForwardProxy: Equatable, Sendable {
    let authority: Authority
    let user: String?
    let password: String

    var port: Int { authority.port ?? 80 }

    /// The proxy that `HTTPS_PROXY` and `NO_PROXY` select for a service. Lowercase names win.
    package static func selected(
        for service: ServiceConfiguration, environment: (String) -> String?
    ) throws(ClientError) -> ForwardProxy? {
        guard service.usesTLS, let url = environment("https_proxy") ?? environment("HTTPS_PROXY")
        else { return nil }
        let exceptions = (environment("no_proxy") ?? environment("NO_PROXY") ?? "")
            .split { $0 == "," || $0.isWhitespace }
        if exceptions.contains(where: { matches($0, service.authority) }) { return nil }
        let proxy = ForwardProxy(url: TextFile.trimmed(url))
        // A proxy on another machine cannot reach this machine's loopback interface.
        if service.authority.isLoopback, proxy?.authority.isLoopback != true { return nil }
        guard let proxy else { throw .badProxy }
        return proxy
    }

    private init?(url: String) {
        var rest = url.lowercased().hasPrefix("http://") ? url.dropFirst(7) : url[...]
        if rest.last == "/" { rest.removeLast() }
        guard !rest.contains("/") else { return nil }
        var credentials: [String] = []
        if let end = rest.lastIndex(of: "@") {
            credentials = rest[..<end]
                .split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                .map(Self.unescaped)
            rest = rest[end...].dropFirst()
        }
        guard let authority = Authority(rest) else { return nil }
        self.authority = authority
        user = credentials.first
        password = credentials.count == 2 ? credentials[1] : ""
    }

    private static func unescaped(_ text: Substring) -> String {
        let bytes = PercentCoding.decode(text.utf8, plusIsSpace: false) ?? Array(text.utf8)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// - Parameter entry: `*`, a CIDR range, or an address or domain with an optional port.
    private static func matches(_ entry: Substring, _ service: Authority) -> Bool {
        if entry == "*" { return true }
        let parts = entry.split(separator: "/")
        let address = Authority.addressBytes(service.host)
        if let first = parts.first, let network = Authority.addressBytes(String(first)) {
            let bitCount = parts.count == 1 ? network.count * 8 : Int(parts[1]) ?? -1
            guard let address, address.count == network.count,
                (0...network.count * 8).contains(bitCount)
            else { return false }
            return (0..<bitCount).allSatisfy { (bit: Int) -> Bool in
                let difference: UInt8 = address[bit / 8] ^ network[bit / 8]
                return difference.leadingZeroBitCount > bit % 8
            }
        }
        guard let pattern = Authority(entry.drop { $0 == "*" || $0 == "." }) else { return false }
        if let port = pattern.port, port != service.port ?? 443 { return false }
        if let address { return address == Authority.addressBytes(pattern.host) }
        return service.host == pattern.host || service.host.hasSuffix("." + pattern.host)
    }
}
