import Glibc

/// The `HOST[:PORT]` part of a URL.
struct Authority: Equatable, Sendable {
    /// In lowercase, without the brackets of an IPv6 address.
    let host: String
    let port: Int?

    init?(_ text: Substring) {
        let searchStart = text.lastIndex(of: "]") ?? text.startIndex
        let colon = text[searchStart...].firstIndex(of: ":") ?? text.endIndex
        host = text[..<colon].lowercased().filter { $0 != "[" && $0 != "]" }
        port = UInt16(text[colon...].dropFirst()).map { Int($0) }
        guard !host.isEmpty, port != nil || colon == text.endIndex else { return nil }
    }

    var isLoopback: Bool {
        guard let address = Self.addressBytes(host) else { return host == "localhost" }
        return address.count == 4 ? address[0] == 127 : address == Self.addressBytes("::1")
    }

    /// The 4 or 16 bytes of an IP address; `nil` for a host name.
    static func addressBytes(_ text: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        if inet_pton(AF_INET, text, &bytes) == 1 { return Array(bytes[..<4]) }
        return inet_pton(AF_INET6, text, &bytes) == 1 ? bytes : nil
    }
}
