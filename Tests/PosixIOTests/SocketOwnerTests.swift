import Glibc
import Testing

@testable import PosixIO

struct SocketOwnerTests {
    /// A connection to a listener of this process, which never accepts it.
    private final class Connection {
        let owner: SocketOwner
        let serverEnd: SocketOwner.Endpoint
        private let listener: Int32
        private var client: Int32

        /// - Parameter dialed: How the client spells `host`.
        init(to host: String, dialed: String) throws {
            listener = try Self.socket(host, port: 0) { bind($0, $1, $2) | listen($0, 1) }
            let port = try Self.port(of: listener)
            client = try Self.socket(dialed, port: port) { connect($0, $1, $2) }
            serverEnd = try #require(SocketOwner.Endpoint(host: host, port: port))
            let clientEnd = SocketOwner.Endpoint(host: host, port: try Self.port(of: client))
            owner = SocketOwner(client: try #require(clientEnd), server: serverEnd)
        }

        deinit {
            close(listener)
            if client >= 0 { close(client) }
        }

        func endRequest() { shutdown(client, Int32(SHUT_WR)) }

        func closeClient() {
            close(client)
            client = -1
        }

        static func socket(
            _ host: String, port: Int, _ use: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Int32
        ) throws -> Int32 {
            var hints = addrinfo()
            hints.ai_flags = AI_NUMERICHOST
            var list: UnsafeMutablePointer<addrinfo>?
            try #require(getaddrinfo(host, "\(port)", &hints, &list) == 0)
            defer { freeaddrinfo(list) }
            let found = try #require(list).pointee
            let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
            let number = Glibc.socket(found.ai_family, type, 0)
            guard number >= 0, use(number, found.ai_addr, found.ai_addrlen) == 0 else {
                defer { close(number) }
                throw IOError.current("open a socket for", host)
            }
            return number
        }

        /// Both families have the port in the same place.
        private static func port(of number: Int32) throws -> Int {
            var address = sockaddr_in6()
            var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
            let result = withUnsafeMutableBytes(of: &address) {
                getsockname(number, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, &length)
            }
            try #require(result == 0)
            return Int(UInt16(bigEndian: address.sin6_port))
        }
    }

    /// Containers often have no IPv6.
    private static var addresses: [[String]] {
        let hasVersion6 = (try? Connection(to: "::1", dialed: "::1")) != nil
        return [["127.0.0.1", "127.0.0.1"]]
            + (hasVersion6 ? [["::1", "::1"], ["127.0.0.1", "::ffff:127.0.0.1"]] : [])
    }

    @Test(arguments: addresses)
    func theUserIsFoundUntilTheClientClosesItsSocket(pair: [String]) async throws {
        let connection = try Connection(to: pair[0], dialed: pair[1])
        #expect(connection.owner.query() == geteuid())
        #expect(try connection.owner.search() == geteuid())
        connection.endRequest()
        #expect(connection.owner.query() == geteuid())
        connection.closeClient()
        // A child that another test has forked holds the socket until it executes its program.
        let deadline = ContinuousClock.now + .seconds(60)
        while connection.owner.query() != nil, .now < deadline { await Task.yield() }
        #expect(connection.owner.query() == nil)
        #expect(try connection.owner.search() == nil)
    }

    @Test func aListenerOnThePortOfAFormerClientIsNotThatClient() throws {
        let connection = try Connection(to: "127.0.0.1", dialed: "127.0.0.1")
        let elsewhere = try #require(SocketOwner.Endpoint(host: "127.0.0.2", port: 1))
        let owner = SocketOwner(client: connection.serverEnd, server: elsewhere)
        try withExtendedLifetime(connection) {
            #expect(owner.query() == nil)
            let found = try owner.search()
            #expect(found == nil)
        }
    }
}
