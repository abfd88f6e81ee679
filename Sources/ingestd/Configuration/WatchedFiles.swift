import Logging
import PosixIO
import Synchronization

/// What files say, read again whenever they change: whoever changes them needs no restart.
final class WatchedFiles<Content: Sendable>: Sendable {
    /// What remains of the previous content when the files are invalid.
    typealias Salvage = @Sendable (Content, [[UInt8]]) -> Content

    /// The result of reading the files once.
    private struct Reading: Equatable {
        /// `nil` if they are unreadable. Missing files count as empty.
        var files: [[UInt8]]?
        var error: String?
    }

    private static var byteLimit: Int { 1 << 20 }
    /// Time between two looks at the files.
    private static var interval: Duration { .seconds(1) }
    /// How long changed files must stay the same, because they may be half written.
    private static var settlingTime: Duration { .milliseconds(200) }

    private let what: String
    private let paths: [String]
    private let parse: @Sendable ([[UInt8]]) throws -> Content
    private let salvage: Salvage?
    private let warnings: @Sendable (Content) -> [String]
    private let state: Mutex<(reading: Reading, content: Content, failure: String?)>

    /// - Parameters:
    ///   - what: What the files have, in the plural, for messages.
    ///   - parse: Told what is in each.
    ///   - salvage: By default, all of the previous content stays in force.
    ///   - warnings: Finds probable mistakes in valid content, for the log.
    /// - Throws: `IOError`, or what `parse` does.
    init(
        _ what: String, in paths: [String],
        parse: @escaping @Sendable ([[UInt8]]) throws -> Content,
        salvage: Salvage? = nil, warnings: @escaping @Sendable (Content) -> [String] = { _ in [] }
    ) throws {
        self.what = what
        self.paths = paths
        self.parse = parse
        self.salvage = salvage
        self.warnings = warnings
        let files = try Self.load(paths)
        state = Mutex((Reading(files: files), try parse(files), nil))
    }

    var content: Content { state.withLock { $0.content } }

    /// Why the files could not be reloaded; `nil` once they are valid again.
    var failure: String? { state.withLock { $0.failure } }

    /// Probable mistakes in the content.
    var currentWarnings: [String] { warnings(content) }

    /// Looks at the files until the task is cancelled.
    func watch(_ log: Logger) async throws {
        logWarnings(log)
        // What came through a pipe is said once.
        guard try paths.allSatisfy({ try FileSystem.loadStatus($0)?.kind == .file }) else { return }
        while true {
            try await Task.sleep(for: Self.interval)
            try await reload(log) { try await Task.sleep(for: Self.settlingTime) }
        }
    }

    /// Applies a change to the files, unless they change again while `settle` runs.
    func reload(_ log: Logger, settle: () async throws -> Void) async throws {
        let reading = read()
        guard reading != state.withLock({ $0.reading }) else { return }
        try await settle()
        guard reading == read() else { return }
        var failure = reading.error
        var content = self.content
        if let files = reading.files {
            do {
                content = try parse(files)
            } catch {
                failure = failure ?? "\(error)"
                content = salvage?(content, files) ?? content
            }
        }
        state.withLock { [content, failure] in $0 = (reading, content, failure) }
        guard let failure else {
            logWarnings(log)
            return log.notice("reloaded \(what)", metadata: ["files": "\(paths)"])
        }
        let kept = salvage == nil || reading.files == nil ? what : "\(what) that are still listed"
        log.error("reload failed; keeping the previous \(kept)", metadata: ["error": "\(failure)"])
    }

    private func logWarnings(_ log: Logger) {
        for text in warnings(content) {
            log.warning("check the \(what)", metadata: ["files": "\(paths)", "reason": "\(text)"])
        }
    }

    private func read() -> Reading {
        do {
            return Reading(files: try Self.load(paths))
        } catch {
            let isMissing = (error as? IOError)?.isNotFound == true
            return Reading(files: isMissing ? paths.map { _ in [] } : nil, error: "\(error)")
        }
    }

    private static func load(_ paths: [String]) throws -> [[UInt8]] {
        try paths.map { try FileSystem.loadFile($0, byteLimit: byteLimit) }
    }
}
