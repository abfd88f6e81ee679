import Glibc

/// Finds the user whose process has the other end of a local TCP connection.
///
/// The kernel reports root for a socket that its process has closed, so only one that still has an
/// inode counts.
package struct SocketOwner: Sendable {
    /// One end of a connection.
    package struct Endpoint: Equatable, Sendable {
        /// 4 or 16 bytes.
        let address: [UInt8]
        let port: UInt16

        /// `nil` unless `host` is an IP address.
        package init?(host: String, port: Int) {
            var bytes = [UInt8](repeating: 0, count: 16)
            let isVersion4 = inet_pton(AF_INET, host, &bytes) == 1
            guard isVersion4 || inet_pton(AF_INET6, host, &bytes) == 1,
                let number = UInt16(exactly: port)
            else { return nil }
            address = isVersion4 ? Array(bytes[..<4]) : bytes
            self.port = number
        }
    }

    private let client: Endpoint
    private let server: Endpoint

    package init(client: Endpoint, server: Endpoint) {
        self.client = client
        self.server = server
    }

    /// Asks for this one socket, as sock_diag(7) describes.
    ///
    /// - Returns: `nil` if the socket is gone, or if the kernel lacks that interface.
    package func query() -> uid_t? {
        let type = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
        let number = socket(AF_NETLINK, type, Self.diagnosticsProtocol)
        guard number >= 0 else { return nil }
        defer { close(number) }
        let message = request
        var reply = [UInt8](repeating: 0, count: 1024)
        // The kernel queues its reply before `send` returns.
        guard send(number, message, message.count, 0) == message.count,
            recv(number, &reply, reply.count, Int32(MSG_DONTWAIT)) >= Reply.byteCount
        else { return nil }
        return reply.withUnsafeBytes { bytes in
            guard bytes.loadUnaligned(fromByteOffset: Reply.type, as: UInt16.self) == Self.byFamily,
                // Without the connection, the kernel reports a listener on the client's port.
                Int(bytes[Reply.state]) != Int(TCP_LISTEN),
                bytes.loadUnaligned(fromByteOffset: Reply.inode, as: UInt32.self) != 0
            else { return nil }
            return bytes.loadUnaligned(fromByteOffset: Reply.user, as: uid_t.self)
        }
    }

    /// Searches the list of all sockets, which blocks for longer, but needs no kernel module.
    ///
    /// - Returns: `nil` if the socket is gone.
    package func search() throws(IOError) -> uid_t? {
        // An IPv6 socket can connect to an IPv4 address.
        var tables = [(path: "/proc/net/tcp6", byteCount: 16)]
        if client.address.count == 4 { tables.insert((path: "/proc/net/tcp", byteCount: 4), at: 0) }
        for (path, byteCount) in tables where try FileSystem.loadStatus(path) != nil {
            let ends = [client, server].map { $0.tableText(addressByteCount: byteCount)[...] }
            for line in try FileSystem.loadKernelText(path).split(separator: "\n") {
                // proc_net(5): number, local, remote, state, queues, timer, retries, user, timeout, inode.
                let fields = line.split(separator: " ")
                if fields.count > 9, fields[1...2].elementsEqual(ends), fields[9] != "0" {
                    return uid_t(fields[7])
                }
            }
        }
        return nil
    }

    /// `NETLINK_SOCK_DIAG` and `SOCK_DIAG_BY_FAMILY`, which the Glibc module lacks.
    private static let diagnosticsProtocol: Int32 = 4
    private static let byFamily: UInt16 = 20

    /// Offsets in a `nlmsghdr` that an `inet_diag_msg` follows.
    private enum Reply {
        static let type = 4
        static let state = 17
        static let user = 80
        static let inode = 84
        static let byteCount = 88
    }

    /// A `nlmsghdr` and an `inet_diag_req_v2`.
    private var request: [UInt8] {
        let family = client.address.count == 4 ? AF_INET : AF_INET6
        var body = [UInt8(family), UInt8(IPPROTO_TCP), 0, 0]
        body += Self.bytes(of: UInt32.max)  // Any state
        body += Self.bytes(of: client.port.bigEndian)
        body += Self.bytes(of: server.port.bigEndian)
        for address in [client.address, server.address] {
            body += address + repeatElement(0, count: 16 - address.count)
        }
        body += Self.bytes(of: UInt32.zero)  // Any interface
        body += Self.bytes(of: UInt64.max)  // No cookie
        var header = Self.bytes(of: UInt32(16 + body.count))
        header += Self.bytes(of: Self.byFamily)
        header += Self.bytes(of: UInt16(1))  // NLM_F_REQUEST
        header += Self.bytes(of: UInt64.zero)  // Sequence number and sender
        return header + body
    }

    private static func bytes(of number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number) { Array($0) }
    }
}

extension SocketOwner.Endpoint {
    /// The address as 32-bit words in this machine's byte order, a colon and the port.
    fileprivate func tableText(addressByteCount: Int) -> String {
        func hexadecimal(_ number: some FixedWidthInteger) -> String {
            let digits = String(number, radix: 16, uppercase: true)
            return String(repeating: "0", count: number.bitWidth / 4 - digits.count) + digits
        }
        let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF]
        let full = address.count < addressByteCount ? mappedPrefix + address : address
        let words = full.withUnsafeBytes { bytes in
            stride(from: 0, to: bytes.count, by: 4).map {
                hexadecimal(bytes.loadUnaligned(fromByteOffset: $0, as: UInt32.self))
            }
        }
        return words.joined() + ":" + hexadecimal(port)
    }
}
