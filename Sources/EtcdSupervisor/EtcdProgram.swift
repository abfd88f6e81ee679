import EtcdClient
import Foundation
import Glibc
import PosixIO

/// An installed program of the etcd distribution.
struct EtcdProgram: Sendable {
    /// Variables that conflict with none of the daemon's flags and that some sites need.
    private static let inheritedVariables: Set = [
        "ETCD_UNSUPPORTED_ARCH", "ETCD_HEARTBEAT_INTERVAL", "ETCD_ELECTION_TIMEOUT",
    ]
    private static let versionTimeout = Duration.seconds(10)

    /// Variables presumably meant for another etcd. etcd exits if one duplicates a flag, and others,
    /// such as `ETCD_WAL_DIR` or `ETCD_FORCE_NEW_CLUSTER`, would endanger data.
    static var ignoredVariables: [String] {
        ProcessInfo.processInfo.environment.keys.filter { name in
            (name.hasPrefix("ETCD_") || name.hasPrefix("ETCDCTL_"))
                && !inheritedVariables.contains(name)
        }.sorted()
    }

    let path: String

    init?(_ name: String) {
        let searchPath =
            ProcessInfo.processInfo.environment["PATH"] ?? "/usr/local/bin:/usr/bin:/bin"
        let paths = searchPath.split(separator: ":").map { "\($0)/\(name)" }
        guard let path = paths.first(where: { access($0, X_OK) == 0 }) else { return nil }
        self.path = path
    }

    /// The program that has `snapshot restore`: etcdutl since 3.5, etcdctl before 3.6.
    static func restorer() async throws -> EtcdProgram {
        guard let server = EtcdProgram("etcd") else {
            throw EtcdProcessError.notInstalled
        }
        if let utility = EtcdProgram("etcdutl") { return utility }
        guard try await server.version() < EtcdVersion(major: 3, minor: 6),
            let client = EtcdProgram("etcdctl")
        else { throw EtcdProcessError.noRestorer }
        return client
    }

    /// Starts the program without `ignoredVariables`, and without access to the service manager, to
    /// which etcd would report its own readiness.
    func start(_ arguments: [String], output: FileDescriptor) async throws -> ChildProcess {
        let notifying = ProcessInfo.processInfo.environment.keys.filter { $0 == "NOTIFY_SOCKET" }
        let unset = (Self.ignoredVariables + notifying).flatMap { ["-u", $0] }
        if unset.isEmpty { return try await ChildProcess(path, arguments, output: output) }
        return try await ChildProcess("/usr/bin/env", unset + [path] + arguments, output: output)
    }

    /// Runs `etcd --version`.
    func version() async throws -> EtcdVersion {
        let output = try FileDescriptor.unnamed(in: NSTemporaryDirectory())
        let child = try await start(["--version"], output: output)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { _ = try await child.end() }
            group.addTask { try await Task.sleep(for: Self.versionTimeout) }
            defer {
                child.send(signal: SIGKILL)
                group.cancelAll()
            }
            try await group.next()
        }
        let bytes = try output.readAll(count: min(output.loadByteCount(), 4096), at: 0)
        let text = String(decoding: bytes, as: UTF8.self)
        guard let label = text.range(of: "etcd Version: "),
            let version = EtcdVersion(String(text[label.upperBound...]))
        else { throw EtcdProcessError.unknownVersion(path: path, output: String(text.prefix(200))) }
        return version
    }
}
