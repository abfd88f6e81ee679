import FileImport
import Glibc
import PosixIO

/// The environment and the limit that the client was started with. It changes both for itself, but
/// a command that it starts must behave as it would in the caller's shell.
struct CallerSettings: Sendable {
    /// The launcher of the client archive replaces GCONV_PATH. In this variable, it passes the
    /// caller's entry as `GCONV_PATH=VALUE`, or nothing if the caller had none.
    private static let savedPrefix = "INGEST_CALLER_GCONV_PATH=".utf8
    private static let replacedPrefix = "GCONV_PATH=".utf8

    static let original = CallerSettings(
        environment: currentEnvironment(), openFileLimit: OpenFileLimit.current)

    /// `NAME=VALUE` entries, which need not be UTF-8.
    let environment: [[UInt8]]
    let openFileLimit: Int

    init(environment: [[UInt8]], openFileLimit: Int) {
        self.environment = Self.undoingLauncher(in: environment)
        self.openFileLimit = openFileLimit
    }

    /// Call it before the process changes its environment or its limits.
    static func record() { _ = original }

    private static func currentEnvironment() -> [[UInt8]] {
        var entries: [[UInt8]] = []
        while let entry = environ[entries.count] { entries.append(RawPath(cString: entry).bytes) }
        return entries
    }

    private static func undoingLauncher(in environment: [[UInt8]]) -> [[UInt8]] {
        guard let saved = environment.first(where: { $0.starts(with: savedPrefix) }) else {
            return environment
        }
        let others = environment.filter { $0 != saved && !$0.starts(with: replacedPrefix) }
        let entry = Array(saved.dropFirst(savedPrefix.count))
        return entry.isEmpty ? others : others + [entry]
    }
}
