import FileImport
import Importer
import IngestAPI
import Multiformats
import Unpacking

/// The upload of an earlier process cannot be resumed at its offset.
struct UploadOutdated: Error, CustomStringConvertible {
    let description: String
}

/// Unused shards hold the space that an upload needs, and the service cannot release only those.
struct UploadBlocked: Error, CustomStringConvertible {
    var description: String { "shards that are no longer needed hold the space for the rest" }
}

/// What has stopped an attempt of an upload, once its requests have used up their `Retries`.
enum FailureKind: CaseIterable, Sendable {
    case coordinatorLost
    /// Disks have failed beyond the redundancy.
    case shardsLost
    /// A request has found its upload, or one of the streams, complete or aborted.
    case uploadEnded
    case sourceChanged
    /// The same bytes can never be imported, as with a corrupt archive.
    case sourceInvalid
    case blockMissing
    case baseRemoved
    case datasetGone
    /// Another version has come first, or the upload must not replace what the dataset has.
    case conflict
    /// The cluster's space or the owner's quota.
    case noSpace
    /// See `UploadOutdated`.
    case outdated
    /// See `UploadBlocked`.
    case blocked
    /// It was refused for its size, and the command now has other options.
    case superseded
    /// Any other permanent refusal, or a root that differs from the client's.
    case rejected
    /// An interrupt, an outage, a token or a local error, which says nothing about the upload.
    case interrupted

    init(_ error: any Error) {
        switch error {
        case is UploadStranded: self = .coordinatorLost
        case is UploadOutdated: self = .outdated
        case is UploadBlocked: self = .blocked
        case is FileChanged, is SourceChanged: self = .sourceChanged
        case is FileOfUnknownSize, is CARError, is UnpackError, ImportError.pathConflict,
            ImportError.hardLinkWithoutFile:
            self = .sourceInvalid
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
