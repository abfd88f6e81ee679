import Glibc
import PosixIO
import Testing

struct PortReservationTests {
    @Test func onlyAServerThatReusesAddressesCanBindAReservedPort() throws {
        let reservation = try PortReservation()
        withExtendedLifetime(reservation) {
            #expect(!listens(on: reservation.port, reusingAddress: false))
            #expect(listens(on: reservation.port, reusingAddress: true))
            #expect(!listens(on: reservation.port, reusingAddress: false), "after it has exited")
        }
    }

    private func listens(on port: UInt16, reusingAddress: Bool) -> Bool {
        let server = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(server) }
        var isOn: Int32 = reusingAddress ? 1 : 0
        #expect(setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &isOn, 4) == 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(server, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
                    && listen(server, 1) == 0
            }
        }
    }
}
