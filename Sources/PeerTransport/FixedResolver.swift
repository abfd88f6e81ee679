import NIOCore
import NIOPosix

/// Gives NIO addresses that are already known, so that it still tries both IPv6 and IPv4.
struct FixedResolver: Resolver, Sendable {
    let addresses: [SocketAddress]
    let loop: any EventLoop

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.submit { addresses(of: .inet, port: port) }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.submit { addresses(of: .inet6, port: port) }
    }

    func cancelQueries() {}

    private func addresses(of family: NIOBSDSocket.ProtocolFamily, port: Int) -> [SocketAddress] {
        addresses.filter { $0.protocol == family }.map {
            var address = $0
            address.port = port
            return address
        }
    }
}
