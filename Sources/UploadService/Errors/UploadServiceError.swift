import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Why a request cannot open, continue or complete an upload.
package enum UploadServiceError: CodedError, Equatable {
    case logUnreachable
    case readOnly
    case tooManyOpen(count: Int)
    case tooManyInProgress(limit: Int)
    case openShareExceeded(count: Int)
    case slotShareExceeded(count: Int)
    case tokenRevoked(owner: String)

    case notFound(UploadID)
    case stillOpening(UploadID)
    case complete(UploadID, root: CID)
    case aborted(UploadID, reason: String)
    case resumeDataLost(reason: String)
    case notResumable(UploadID)
    case notContinuable(UploadID)
    case onlyHoldsBase(UploadID)
    case coordinatorDown(UploadID)
    case otherCoordinator(UploadID, PeerID)
    case keyInUse(UploadID)

    case offsetMismatch(expected: Int, provided: Int)
    case lengthBelowOffset(length: Int, offset: Int)
    case lengthChanged(from: Int, to: Int)
    case lengthExceeded(length: Int)
    case requestTooLong(length: Int, offset: Int, byteCount: Int)
    case unexpectedRoot(CID, expected: CID)
    case pinnedLonger(CID, until: WallTime?)
    case nameNotAdmitted(String, patterns: [String])
    case nameIsReadOnly(String)
    case inheritedPolicyUnmet(dataset: String, found: Int, required: Int)

    package var errorCode: ErrorCode {
        switch self {
        case .logUnreachable, .stillOpening, .otherCoordinator, .coordinatorDown: .unavailable
        case .readOnly: .readOnly
        case .pinnedLonger: .pinnedLonger
        case .nameNotAdmitted, .nameIsReadOnly: .forbidden
        case .inheritedPolicyUnmet: .tooFewPeers
        case .tooManyOpen, .tooManyInProgress, .openShareExceeded, .slotShareExceeded:
            .tooManyUploads
        case .notFound: .uploadNotFound
        case .complete: .uploadComplete
        case .aborted, .resumeDataLost, .tokenRevoked: .uploadGone
        case .notResumable, .notContinuable, .keyInUse: .conflict
        case .onlyHoldsBase: .badRequest
        case .offsetMismatch: .offsetMismatch
        case .lengthBelowOffset, .lengthChanged, .lengthExceeded, .requestTooLong: .lengthMismatch
        case .unexpectedRoot: .contentChanged
        }
    }

    package var retryAfterSeconds: Int? {
        switch self {
        case .stillOpening: 1
        case .logUnreachable, .coordinatorDown, .tooManyInProgress, .slotShareExceeded: 5
        case .readOnly, .tooManyOpen, .openShareExceeded: 60
        default: nil
        }
    }

    package var offsets: (expected: Int, provided: Int)? {
        guard case .offsetMismatch(let expected, let provided) = self else { return nil }
        return (expected, provided)
    }

    package var description: String {
        switch self {
        case .logUnreachable:
            "this server cannot accept writes: the replicated log (etcd) is unreachable or has no "
                + "quorum; reads still work; retry later or use another server"
        case .readOnly:
            "the cluster is read-only; retry after the operator runs `ingest-cli read-only off`"
        case .pinnedLonger(let root, let end):
            "\(root) is already pinned \(end.map { "until \($0)" } ?? "permanently"), and an add "
                + "never shortens a lifetime; omit the expiry, or change it with "
                + "`ingest-cli pin update`"
        case .nameNotAdmitted(let name, let patterns):
            "this token is restricted to certain datasets, "
                + (name.isEmpty
                    ? "so it cannot pin without a name" : "and '\(name)' is not among them")
                + (patterns.isEmpty
                    ? "; it can only read, so use another token"
                    : "; specify a name that matches its patterns "
                        + "(\(CapacityDocument.list(patterns))), or use another token")
        case .nameIsReadOnly(let name):
            "this token can only read the dataset '\(name)'; write to another dataset, or use "
                + "another token"
        case .inheritedPolicyUnmet(let dataset, let found, let required):
            "with the policy of dataset '\(dataset)' this version needs \(required) servers or "
                + "disks, but can use only \(found); add some, or change the policy with "
                + "`ingest-cli dataset set`, whose --copies auto chooses a redundancy that fits"
        case .tooManyOpen(let count):
            "\(count) uploads are open, which is the limit; abort unused uploads or wait until "
                + "they expire"
        case .tooManyInProgress(let limit):
            "\(limit) uploads are in progress, which is the limit; retry later or raise "
                + "api.max-uploads"
        case .openShareExceeded(let count):
            "this token has \(count) open uploads, which is its share of the limit; abort unused "
                + "uploads or wait until they expire"
        case .slotShareExceeded(let count):
            "this token has \(count) uploads in progress, which is its share of api.max-uploads; "
                + "retry later"
        case .tokenRevoked(let owner): "token \(owner) was revoked"
        case .notFound(let id):
            "upload \(id) was not found; it belongs to another owner, or its record has expired"
        case .stillOpening(let id): "upload \(id) is still being opened; retry shortly"
        case .complete(let id, let root): "upload \(id) is complete; its root is \(root)"
        case .aborted(let id, let reason): "upload \(id) was aborted: \(reason)"
        case .resumeDataLost(let reason): "\(reason); restart the upload"
        case .notResumable(let id):
            "upload \(id) is a single request and cannot be resumed; use GET for its status"
        case .notContinuable(let id):
            "upload \(id) cannot be continued on another server, because it is a single request; "
                + "start a new upload"
        case .onlyHoldsBase(let id):
            "upload \(id) was opened with \(UploadTerms.holdHeader), so it cannot be completed; "
                + "send the content to an upload that continues such a hold"
        case .coordinatorDown(let id):
            "the server that coordinates upload \(id) is down; the upload waits for it until its "
                + "lease expires, so retry later"
        case .otherCoordinator(let id, let peer):
            "server \(peer) coordinates upload \(id); send the request to that server"
        case .keyInUse(let id):
            "this Idempotency-Key belongs to upload \(id), which has a different name, length, "
                + "boundary or options; use a unique key for each upload"
        case .offsetMismatch(let expected, let provided):
            "the upload offset is \(expected), not \(provided); resume from that offset"
        case .lengthBelowOffset(let length, let offset):
            "the declared upload length \(length) is less than the \(offset) bytes already received"
        case .lengthChanged(let old, let new):
            "the declared upload length changed from \(old) to \(new) bytes"
        case .lengthExceeded(let length):
            "the upload exceeds its declared length of \(length) bytes"
        case .requestTooLong(let length, let offset, let byteCount):
            "the declared upload length is \(length) bytes, but \(offset) were already received "
                + "and this request adds \(byteCount)"
        case .unexpectedRoot(let root, let expected):
            "the received data has root \(root), but \(expected) was expected; it changed in "
                + "transit, or the source changed between attempts"
        }
    }
}

extension UploadServiceError {
    static func pinnedLonger(_ root: CID, end: LogTime?) -> UploadServiceError {
        .pinnedLonger(root, until: end.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) })
    }
}
