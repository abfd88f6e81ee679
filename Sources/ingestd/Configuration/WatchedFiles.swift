import Logging
import PosixIO
import Synchronization

/// What files say, read again whenever they change: whoever changes them needs no restart.
final class WatchedFiles<Content: Sendable>: Sendable {
    private static var byteLimit: Int { 1 << 20 }
    /// Time between two looks at the files.
    private static var interval: Duration { .seconds(1) }

    private let what: String
    private let paths: [String]
    private let parse: @Sendable ([[UInt8]]) throws -> Content
    private let state: Mutex<(files: [[UInt8]], content: Content)>

    /// - Parameters:
    ///   - what: What the files have, in the plural, for messages.
    ///   - parse: Told what is in each.
    /// - Throws: `IOError`, or what `parse` does.
    init(
        _ what: String, in paths: [String], parse: @escaping @Sendable ([[UInt8]]) throws -> Content
    ) throws {
        self.what = what
        self.paths = paths
        self.parse = parse
        let files = try Self.load(paths)
        state = Mutex((files, try parse(files)))
    }

    var content: Content { state.withLock(\.content) }

    /// Looks at the files until the task is cancelled.
    func watch(_ log: Logger) async throws {
        // What came through a pipe is said once.
        guard try paths.allSatisfy({ try FileSystem.loadStatus($0)?.kind == .file }) else { return }
        var isTold = false
        while true {
            try await Task.sleep(for: Self.interval)
            do {
                let files = try Self.load(paths)
                if files != state.withLock(\.files) {
                    let content = try parse(files)
                    state.withLock { $0 = (files, content) }
                    log.notice("reloaded \(what)", metadata: ["files": "\(paths)"])
                }
                isTold = false
            } catch {
                // Half a file must lock nobody out.
                if !isTold {
                    log.error(
                        "reload failed; keeping the previous \(what)",
                        metadata: ["error": "\(error)"])
                }
                isTold = true
            }
        }
    }

    private static func load(_ paths: [String]) throws -> [[UInt8]] {
        try paths.map { try FileSystem.loadFile($0, byteLimit: byteLimit) }
    }
}
