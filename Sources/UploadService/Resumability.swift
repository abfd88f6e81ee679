import ClusterCore
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Unpacking

/// Decides whether a resumable upload survives an error.
package enum Resumability {
    private static let permanentCodes: Set<ErrorCode> = [
        .badMultipart, .badCAR, .badPath, .emptyUpload, .lengthMismatch, .contentChanged,
        .pinnedLonger, .badParameter, .uploadGone, .baseBlockMissing, .typeConflict,
        .wouldReplace, .cidOptionsDiffer, .badRequest,
    ]

    /// Whether sending the same bytes again would fail in the same way.
    package static func isPermanent(_ error: any Error) -> Bool {
        switch error {
        case ImportError.scratch(let cause), ImportError.output(let cause),
            CARImportError.scratch(let cause):
            isPermanent(cause)
        case is ImportError, is CARImportError, is CARError, is ArchiveContentError,
            is PackingError, is ImportPipelineError, is HashError, is ListNodeError,
            is ShardContentError, is UnpackError, is UpgradeRequired:
            true
        case let error as CommandRefused: isPermanent(refusal: error.refusal)
        case let error as any CodedError: permanentCodes.contains(error.errorCode)
        default: false
        }
    }

    /// Whether the upload relied on a stored block that is gone, so that sending it would succeed.
    static func isBlockMissing(_ error: any Error) -> Bool {
        if case .shardNotReusable = (error as? CommandRefused)?.refusal { return true }
        return (error as? any CodedError)?.errorCode == .baseBlockMissing
    }

    /// Whether no replay can reach the end of the journal.
    static func isDataLost(after error: any Error) -> Bool {
        switch error {
        case UploadJournalError.damaged, is ImportRecordError, CommitError.notReserved,
            CommitError.contentChanged, BaseError.changed:
            true
        case let error as PosixIO.IOError: error.isNotFound
        default: false
        }
    }

    private static func isPermanent(refusal: Refusal) -> Bool {
        switch refusal {
        case .catalog(.draftChanged), .catalog(.draftFull): false
        case .badArgument, .uploadEnded(_, committed: false), .shardNotReusable, .catalog: true
        case .tooFewCopies(_, let found, _): found == 0
        default: false
        }
    }
}
