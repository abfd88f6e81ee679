import Synchronization

/// The progress and the errors of the system calls that the threads of one disk make.
final class DiskActivity: Sendable {
    private static let errorWindow = Duration.seconds(60)
    /// Bounds the memory of a disk on which every call fails.
    private static let errorLimit = 1000

    private struct State {
        /// The start of each call in progress on the disk, by thread number.
        var calls: [Int: ContinuousClock.Instant] = [:]
        var lastReturn: ContinuousClock.Instant?
        /// The time of each file's latest error.
        var errors: [String: ContinuousClock.Instant] = [:]
        var lastError: IOError?

        mutating func expireErrors(at now: ContinuousClock.Instant) {
            errors = errors.filter { now - $0.value < DiskActivity.errorWindow }
        }
    }

    private let directory: String
    /// A lock, because threads report here between system calls.
    private let state = Mutex(State())

    init(_ directory: String) { self.directory = directory }

    func contains(_ path: String) -> Bool { FileSystem.isPath(path, within: directory) }

    // MARK: Progress

    /// A call on another file system, such as the catalogue's, only counts as progress.
    func beginCall(on path: String, thread: Int) {
        if contains(path) { state.withLock { $0.calls[thread] = .now } }
    }

    func endCall(thread: Int) {
        state.withLock { state in
            state.calls[thread] = nil
            state.lastReturn = .now
        }
    }

    /// The start of the oldest call in progress, or the time of the last progress if that is earlier.
    func stallStart(lastJob: ContinuousClock.Instant) -> ContinuousClock.Instant {
        state.withLock { $0.calls.values.reduce(max(lastJob, $0.lastReturn ?? lastJob), min) }
    }

    // MARK: Errors

    var lastError: IOError? { state.withLock { $0.lastError } }

    func record(_ error: IOError, at now: ContinuousClock.Instant) {
        state.withLock { state in
            state.lastError = error
            if state.errors.count >= Self.errorLimit { state.expireErrors(at: now) }
            if state.errors.count < Self.errorLimit { state.errors[error.path] = now }
        }
    }

    func recentErrorCount(at now: ContinuousClock.Instant) -> Int {
        state.withLock { state in
            state.expireErrors(at: now)
            return state.errors.count
        }
    }
}
