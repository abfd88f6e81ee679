import IngestServer
import Multiformats
import NIOCore

/// Recognizes the origins that ipfs-cluster's client can parse.
///
/// That client aborts a whole listing at one invalid multiaddress, and the state may hold any text.
/// The check is conservative: it knows only the transports that IPFS nodes commonly announce.
enum OriginAddress {
    private static let flags: Set<Substring> = [
        "quic", "quic-v1", "ws", "wss", "tls", "noise", "http", "https", "webtransport",
        "webrtc", "webrtc-direct", "p2p-circuit",
    ]

    static func isValid(_ text: String) -> Bool {
        var parts = text.split(separator: "/", omittingEmptySubsequences: false)[...]
        guard parts.popFirst() == "", !parts.isEmpty else { return false }
        while let name = parts.popFirst() {
            if flags.contains(name) { continue }
            guard let value = parts.popFirst(), isValid(String(value), for: name) else {
                return false
            }
        }
        return true
    }

    // A failure to parse is the result here, so its cause is of no interest.
    private static func isValid(_ value: String, for name: Substring) -> Bool {
        guard !value.isEmpty, value.utf8.allSatisfy({ (0x21..<0x7F).contains($0) }) else {
            return false
        }
        switch name {
        case "ip4", "ip6":
            let address = try? SocketAddress(ipAddress: value, port: 0)
            return address?.protocol == (name == "ip4" ? .inet : .inet6) && !value.contains("%")
        case "tcp", "udp": return value.allSatisfy(\.isNumber) && UInt16(value) != nil
        case "dns", "dns4", "dns6", "dnsaddr", "sni": return true
        case "p2p":
            if value.hasPrefix("Qm") { return (try? CID(value)) != nil }
            return value.hasPrefix("1") && (try? PeerID(value)) != nil
        default: return false
        }
    }
}
