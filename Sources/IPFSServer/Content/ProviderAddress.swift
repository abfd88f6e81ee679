import IngestServer
import NIOCore

/// The origin of an HTTP gateway as a multiaddress, such as `/dns/example.org/tcp/443/tls/http`.
package struct ProviderAddress: Equatable, Sendable, CustomStringConvertible {
    package let description: String
    /// The names of its components.
    private let protocols: Set<String>

    /// Returns `nil` unless `url` is an HTTP or HTTPS origin. IPFS clients support no path prefix.
    package init?(url: String) {
        let text = (url.hasSuffix("/") ? url.dropLast() : url[...]).lowercased()
        guard let scheme = ["http://", "https://"].first(where: { text.hasPrefix($0) }) else {
            return nil
        }
        self.init(authority: String(text.dropFirst(scheme.count)), usesTLS: scheme == "https://")
    }

    init?(authority: String, usesTLS: Bool) {
        var host = authority[...]
        var port: UInt16 = usesTLS ? 443 : 80
        if !host.hasSuffix("]"), let colon = host.lastIndex(of: ":") {
            guard let given = UInt16(host[colon...].dropFirst()), given > 0 else { return nil }
            (host, port) = (host[..<colon], given)
        }
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        if isBracketed { host = host.dropFirst().dropLast() }
        guard let kind = Self.kind(of: String(host)), isBracketed == (kind == "ip6") else {
            return nil
        }
        let transport = usesTLS ? ["tls", "http"] : ["http"]
        description = "/\(kind)/\(host)/tcp/\(port)/" + transport.joined(separator: "/")
        protocols = Set([kind, "tcp"] + transport + (usesTLS ? ["https"] : []))
    }

    /// Applies `filter-addrs`: no negated name may occur, and one of the other names must.
    func matches(filter: [String]) -> Bool {
        let wanted = filter.filter { !$0.hasPrefix("!") }
        return !protocols.contains { filter.contains("!" + $0) }
            && (wanted.isEmpty || !protocols.isDisjoint(with: wanted))
    }

    private static func kind(of host: String) -> String? {
        guard (1...253).contains(host.count),
            host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._:".contains($0)) })
        else { return nil }
        // Anything that does not parse as an IP address is a name.
        let isAddress = (try? SocketAddress(ipAddress: host, port: 0)) != nil
        if host.contains(":") { return isAddress ? "ip6" : nil }
        return isAddress ? "ip4" : "dns"
    }
}
