import Glibc
import Logging
import PosixIO

/// The readiness protocol of systemd's `Type=notify`.
enum ServiceManager {
    /// Does nothing without a manager. It may be called repeatedly.
    static func notifyReady(log: Logger) {
        guard let path = getenv("NOTIFY_SOCKET").map({ String(cString: $0) }), !path.isEmpty else {
            return
        }
        do {
            try send("READY=1", to: path)
        } catch {
            log.warning("cannot notify the service manager", metadata: ["error": "\(error)"])
        }
    }

    private static func send(_ message: String, to path: String) throws(IOError) {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        // A leading @ stands for the abstract namespace.
        let name: [UInt8] = path.hasPrefix("@") ? [0] + path.utf8.dropFirst() : Array(path.utf8)
        guard name.count <= MemoryLayout.size(ofValue: address.sun_path) else {
            throw IOError("send to", path, .system(ENAMETOOLONG))
        }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let number = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard number >= 0 else { throw IOError.current("open a socket for", path) }
        defer { close(number) }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + name.count)
        let sentCount = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(number, message, message.utf8.count, 0, $0, length)
            }
        }
        guard sentCount >= 0 else { throw IOError.current("send to", path) }
    }
}
