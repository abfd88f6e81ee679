import FileImport
import IngestAPI

/// What has stopped an attempt of an upload, once its requests have used up their `Retries`.
enum FailureKind: CaseIterable, Sendable {
    case coordinatorLost
    /// Disks have failed beyond the redundancy.
    case shardsLost
    /// A request has found its upload, or one of the streams, complete or aborted.
    case uploadEnded
    case sourceChanged
    /// The other cluster no longer has the mirrored root.
    case sourceGone
    case blockMissing
    case baseRemoved
    case datasetGone
    /// Another version has come first, or the upload must not replace what the dataset has.
    case conflict
    /// The cluster's space or the owner's quota.
    case noSpace
    /// It was refused for its size, and the command now has other options.
    case superseded
    /// Any other permanent refusal, or a root that differs from the client's.
    case rejected
    /// An interrupt, an outage, a token or an error of the source, which says nothing about the upload.
    case interrupted

    init(_ error: any Error) {
        switch error {
        case is UploadStranded: self = .coordinatorLost
        case is FileChanged: self = .sourceChanged
        case let error as MirrorSourceError:
            self = error.cause.endsUpload ? .sourceGone : .interrupted
        // A corrupt block comes from the source of a mirror, where repair may restore it.
        case VerificationError.wrongBytes: self = .interrupted
        case is VerificationError: self = .rejected
        case let error as ClientError: self.init(refusal: error)
        default: self = .interrupted
        }
    }

    private init(refusal error: ClientError) {
        // No release has a code of its own for this refusal.
        let isDatasetGone = error.cause.contains("was removed or transferred during the write")
        switch error.errorCode {
        case .pinNotFound: self = isDatasetGone ? .datasetGone : .baseRemoved
        case .versionConflict: self = isDatasetGone ? .datasetGone : .conflict
        case .typeConflict, .wouldReplace: self = .conflict
        case .shardUnreadable: self = .shardsLost
        case .baseBlockMissing: self = .blockMissing
        case .noSpace, .quotaExceeded: self = .noSpace
        case .uploadComplete, .uploadGone, .uploadNotFound: self = .uploadEnded
        default: self = error.endsUpload ? .rejected : .interrupted
        }
    }

    /// Whether the service may have ended the upload, so that its status has to be requested.
    var mayHaveEndedUpload: Bool { ![.coordinatorLost, .noSpace, .interrupted].contains(self) }
}
