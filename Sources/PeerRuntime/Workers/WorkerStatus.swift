import Pinset

/// A snapshot of one background worker. Counts start at zero with each process.
package struct WorkerStatus: Equatable, Sendable {
    package enum State: String, Sendable {
        case idle, busy, disabled
        /// The most recent attempt failed.
        case failing
    }

    package struct Failure: Equatable, Sendable {
        package let message: String
        package let time: LogTime
    }

    package let name: String
    /// Items that are waiting or in progress.
    package internal(set) var backlog = 0
    /// The current activity; `nil` while idle.
    package internal(set) var progress: String?
    package internal(set) var completedCount = 0
    package internal(set) var errorCount = 0
    /// Kept after later successes.
    package internal(set) var lastError: Failure?
    var isFailing = false
    var isDisabled = false

    package var state: State {
        if isFailing { return .failing }
        if progress != nil { return .busy }
        return isDisabled ? .disabled : .idle
    }
}
