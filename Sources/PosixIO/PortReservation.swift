import Glibc

/// A TCP port that stays available for a child process until this value is released.
///
/// The socket is bound but does not listen. The kernel then assigns the port to no other socket,
/// while a server that sets `SO_REUSEADDR`, as etcd does, can still bind it by number.
package final class PortReservation: Sendable {
    package let port: UInt16
    private let socket: Int32

    package init() throws(IOError) {
        let socket = Glibc.socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard socket >= 0 else { throw IOError.current("reserve", "a free port") }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        var byteCount = socklen_t(MemoryLayout<sockaddr_in>.size)
        var isOn: Int32 = 1
        // The option follows `bind`, so that the kernel selects a port that no socket shares.
        let isReserved = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(socket, $0, byteCount) == 0 && getsockname(socket, $0, &byteCount) == 0
                    && setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &isOn, 4) == 0
            }
        }
        guard isReserved else {
            let error = IOError.current("reserve", "a free port")
            close(socket)
            throw error
        }
        self.socket = socket
        port = UInt16(bigEndian: address.sin_port)
    }

    deinit { close(socket) }
}
