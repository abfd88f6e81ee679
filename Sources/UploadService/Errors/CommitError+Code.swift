import ClusterCore
import IngestAPI

extension CommitError: CodedError {
    package var errorCode: ErrorCode {
        switch self {
        case .aborted: .uploadGone
        case .notReserved: .internalError
        case .contentChanged: .contentChanged
        case .quotaExceeded, .removedDataExceeded: .quotaExceeded
        case .unreadable(let shard) where shard.temporaryDraft != nil: .conflict
        case .unreadable(let shard): shard.isOnlyOffline ? .unavailable : .shardUnreadable
        case .belowRedundancy: .unavailable
        case .expiryPassed, .tooManyShards: .badParameter
        case .pinnedLonger: .pinnedLonger
        }
    }

    package var retryAfterSeconds: Int? { errorCode == .unavailable ? 30 : nil }
}
