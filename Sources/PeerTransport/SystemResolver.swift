import Foundation
import NIOCore

/// Looks up host names with getaddrinfo(3).
package enum SystemResolver {
    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// Each lookup blocks a thread of its own, so that one slow name delays no other.
    @Sendable package static func addresses(of host: String) async throws -> [SocketAddress] {
        try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread { continuation.resume(with: Result { try lookUp(host) }) }
        }
    }

    private static func lookUp(_ host: String) throws -> [SocketAddress] {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, nil, &hints, &list)
        guard code == 0, let list else {
            throw Failure(description: String(cString: gai_strerror(code)))
        }
        defer { freeaddrinfo(list) }
        return sequence(first: list) { $0.pointee.ai_next }.compactMap { entry in
            guard let bytes = UnsafeRawPointer(entry.pointee.ai_addr) else { return nil }
            switch entry.pointee.ai_family {
            case AF_INET: return SocketAddress(bytes.load(as: sockaddr_in.self), host: host)
            case AF_INET6: return SocketAddress(bytes.load(as: sockaddr_in6.self), host: host)
            default: return nil
            }
        }
    }
}
