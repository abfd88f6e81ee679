import Pinset

/// Why a command has no outcome. A refusal by the state itself is an outcome, not one of these.
package enum LogError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The command is not in the log and never will be.
    case refused(RequestID, LogRefusal)
    /// The command may be in the log. Repeating it under the same request ID is safe and tells.
    case unknownOutcome(RequestID, cause: String)
    /// This peer has stopped applying commands; nothing was appended.
    case closed(cause: String)
    /// The engine does not answer now, so nothing newer than the local state can be told.
    case unavailable(cause: String)
    /// The entries this peer needs next are no longer in the log.
    case trimmed(after: LogIndex)
    /// The log has lost commands that this peer has applied.
    case setBack(to: LogIndex, applied: LogIndex)
    /// The log has lost commands that this peer has applied, and has since reused their indexes.
    case diverged(applied: LogIndex)
    /// The log is not the one the state on this disk was built from.
    case foreignHistory(found: LogHistory, expected: LogHistory)

    /// Another attempt may succeed: the engine does not answer at the moment.
    package var isPassing: Bool {
        switch self {
        case .refused(_, .noQuorum), .unknownOutcome, .unavailable: true
        case .refused, .closed, .trimmed, .setBack, .diverged, .foreignHistory: false
        }
    }

    package var description: String {
        switch self {
        case .refused(let requestID, let refusal):
            "request \(requestID) was not appended: \(refusal)"
        case .unknownOutcome(let requestID, let cause):
            """
            the outcome of request \(requestID) is unknown (\(cause)); retry with the same \
            request ID
            """
        case .closed(let cause):
            "the log is closed: \(cause); fix the cause and restart the daemon"
        case .unavailable(let cause):
            "the cluster log is unavailable (\(cause)); check that etcd has quorum"
        case .trimmed(let index):
            """
            the log no longer holds the commands after index \(index); fetch a snapshot of the \
            state from another server
            """
        case .setBack(let end, let applied):
            """
            the log ends at index \(end), but this server has applied index \(applied): etcd's \
            data was rolled back or restored from an older copy. Run ingestd recover \
            --force-new-cluster on the server with the highest applied index
            """
        case .diverged(let applied):
            """
            the log does not contain the command that this server applied at index \(applied): etcd's \
            data was rolled back or restored from an older copy. Run ingestd recover \
            --force-new-cluster on the server whose state you want to keep
            """
        case .foreignHistory(let found, let expected):
            """
            the log has history \(found.name), but the local state belongs to \(expected.name); \
            connect this server to its original etcd or, if the cluster was recovered on another \
            server, run ingestd recover --join HOST:PORT
            """
        }
    }
}

/// Why a log does not take a command.
package enum LogRefusal: Equatable, Sendable, CustomStringConvertible {
    case commandTooLarge(byteCount: Int, limit: Int)
    case noQuorum(cause: String)
    /// The `LeaseCondition` of the proposal does not hold.
    case leaseChanged
    /// The client may have given the request up.
    case late(cause: String)

    package var description: String {
        switch self {
        case .commandTooLarge(let byteCount, let limit):
            """
            the command has \(byteCount) bytes and the limit is \(limit); split it into several \
            commands
            """
        case .noQuorum(let cause):
            "the cluster has no quorum (\(cause)); start the stopped voters and retry"
        case .leaseChanged:
            "this server has lost its lease in the cluster; retry, or use another server"
        case .late(let cause): "\(cause); send it again if it is still wanted"
        }
    }
}
