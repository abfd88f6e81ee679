import Pinset
import PosixIO

/// Snapshots and archived commands, from which past states are replayed.
package protocol StateHistory: Sendable {
    /// Applies the log until cancelled, fetching a snapshot if the log was trimmed.
    func applyLog() async throws
    /// Takes a snapshot and trims the log, if either is due.
    func maintain() async throws
    func state(at index: LogIndex) async throws -> PinsetState
    func state(before decision: KeptDecision) async throws -> PinsetState
    func firstKnownIndex() async throws -> LogIndex
    func openSnapshot() async throws -> FileDescriptor
}

/// Somebody else asks about the past at the moment.
package struct HistoryInUse: Error, CustomStringConvertible {
    package init() {}

    package var description: String {
        "another request is replaying the history; retry in a moment"
    }
}
