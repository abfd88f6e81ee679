import EtcdClient
import Foundation
import PosixIO
import Synchronization

/// A real etcd of one member, in a directory of its own.
final class EtcdServer: Sendable {
    struct Missing: Error, CustomStringConvertible {
        let description: String
    }

    /// One for all tests that only use keys of their own.
    static let shared = Result { try EtcdServer() }

    let client: EtcdClient
    private let directory = NSTemporaryDirectory() + "etcd-" + UUID().uuidString
    private let ports: (client: PortReservation, peer: PortReservation)
    private let process = Mutex<pid_t?>(nil)
    private static let running = Mutex<Set<pid_t>>([])

    init() throws {
        ports = (try PortReservation(), try PortReservation())
        client = EtcdClient(endpoints: ["http://127.0.0.1:\(ports.client.port)"])
        _ = Self.killAtExit
        try start()
    }

    deinit {
        stop()
        // Left-overs in the temporary directory fail no test.
        try? FileManager.default.removeItem(atPath: directory)
        try? FileManager.default.removeItem(atPath: directory + ".log")
    }

    /// Starts it, again on the same data. It takes a moment until it answers; clients wait for that.
    func start() throws {
        let own = "http://127.0.0.1:\(ports.client.port)"
        let peer = "http://127.0.0.1:\(ports.peer.port)"
        let arguments = [
            "etcd", "--name", "test", "--data-dir", directory,
            "--listen-client-urls", own, "--advertise-client-urls", own,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", "test=\(peer)", "--heartbeat-interval", "20",
            "--election-timeout", "200", "--logger", "zap", "--log-outputs", directory + ".log",
        ]
        var pointers = arguments.map { strdup($0) } + [nil]
        defer { for pointer in pointers { free(pointer) } }
        // If the tests crash or time out, an inherited pipe would block whoever reads their output.
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        for stream in [STDOUT_FILENO, STDERR_FILENO] {
            posix_spawn_file_actions_addopen(
                &actions, stream, directory + ".log", O_WRONLY | O_CREAT | O_APPEND, 0o600)
        }
        var process: pid_t = 0
        let code = posix_spawnp(&process, "etcd", &actions, nil, &pointers, environ)
        guard code == 0 else {
            throw Missing(
                description: "etcd does not start (errno \(code)): apt-get install etcd-server")
        }
        Self.running.withLock { _ = $0.insert(process) }
        self.process.withLock { $0 = process }
    }

    /// Ends it as a power failure would, but for the disk.
    func stop() {
        guard let process = process.withLock({ $0.take() }) else { return }
        kill(process, SIGKILL)
        waitpid(process, nil, 0)
        Self.running.withLock { _ = $0.remove(process) }
    }

    /// Processes do not end with the one that started them.
    private static let killAtExit: Void = {
        atexit { for process in EtcdServer.running.withLock({ $0 }) { kill(process, SIGKILL) } }
    }()
}
