import DatasetEditing
import IngestAPI
import Multiformats

/// Why an edit cannot be applied to a dataset, whatever its paths.
package enum DatasetEditError: CodedError, Equatable {
    case noVersion(dataset: String)
    case noDraft(dataset: String, draft: String?)
    /// The draft is not the one that the client has seen under this name.
    case otherDraft(dataset: String, draft: String)
    /// The draft that a request names by its ID no longer exists.
    case draftEnded(dataset: String, draft: String)
    /// The draft has writes that the client has not seen.
    case draftWritten(dataset: String, draft: String)
    case unknownCIDOptions(dataset: String)
    case foreignCID(CID, cidOptions: String)
    case lostWrites(draft: String, changeCount: Int)
    case notAbsent(dataset: String, count: Int)
    case changedSince(dataset: String, version: Int, ConflictingPaths)
    case severalRoots
    case sourceChanged(EditPath)
    case sourceNotFound(CID)
    case shardUnavailable(CID)
    case logUnreachable

    package var errorCode: ErrorCode {
        switch self {
        case .noVersion, .sourceNotFound: .pinNotFound
        case .noDraft, .otherDraft, .draftEnded: .draftNotFound
        case .unknownCIDOptions, .foreignCID: .cidOptionsDiffer
        case .notAbsent, .changedSince, .draftWritten: .preconditionFailed
        case .severalRoots: .badCAR
        case .sourceChanged, .lostWrites: .conflict
        case .shardUnavailable, .logUnreachable: .unavailable
        }
    }

    package var retryAfterSeconds: Int? { errorCode == .unavailable ? 5 : nil }

    package var description: String {
        switch self {
        case .noVersion(let dataset):
            "the dataset '\(dataset)' has no version; `ingest-cli dataset ls` lists the datasets"
        case .noDraft(let dataset, let draft):
            "the dataset '\(dataset)' has no draft\(draft.map { " '\($0)'" } ?? ""); "
                + "`ingest-cli draft ls` lists the drafts"
        case .otherDraft(let dataset, let draft):
            "the draft '\(draft)' of '\(dataset)' was committed, discarded or begun after the "
                + "request was made; nothing was changed, so check `ingest-cli draft ls` and retry"
        case .draftEnded(let dataset, let draft):
            "the draft '\(draft)' of '\(dataset)' with this ID has ended: it was committed, "
                + "discarded or expired; nothing was changed, so repeat all its writes in a new draft"
        case .draftWritten(let dataset, let draft):
            "the draft '\(draft)' of '\(dataset)' was written after the request was made; nothing "
                + "was changed, so check `ingest-cli draft ls` and retry"
        case .unknownCIDOptions(let dataset):
            "the CID options of '\(dataset)' are not recorded and cannot be inferred from its root; "
                + "specify the profile that it was added with"
        case .foreignCID(let cid, let options):
            "\(cid) was not made with the CID options of this edit (\(options)); upload the files "
                + "instead, e.g. with ingest-cli get and put. A new dataset can take the matching profile"
        case .lostWrites(let draft, let count):
            "draft '\(draft)' has lost \(count) changes together with their paths; restore the disk, "
                + "or commit the other changes with --skip-lost or ?skip-lost=true"
        case .notAbsent(let dataset, let count):
            "'\(dataset)' has other content at \(count) of the upload's paths, so nothing was "
                + "stored; omit if-absent to overwrite it"
        case .changedSince(let dataset, let version, let paths):
            "'\(dataset)' has changed at \(paths) since version \(version), or that version is "
                + "deleted, so nothing was stored; check the newer content, and repeat the upload"
        case .severalRoots: "a CAR with a target must have one root; send one upload for each"
        case .sourceChanged(let path):
            "'\(path)' kept changing while it was being moved; retry when its writers have finished"
        case .sourceNotFound(let cid):
            "\(cid) is not a pinned root that the token may see, and reading other blocks requires "
                + "the read scope"
        case .shardUnavailable(let shard):
            "the edit needs shard \(shard), which is unavailable; check `ingest-cli health` and retry"
        case .logUnreachable:
            "cannot edit the dataset: the replicated log is unreachable; check that etcd has "
                + "quorum, and retry"
        }
    }
}

extension EditError: CodedError {
    package var errorCode: ErrorCode {
        switch self {
        case .missingPath: .notFound
        case .typeConflict: .typeConflict
        case .invalidName, .moveIntoItself, .overlappingEdits: .badPath
        case .attributesTooLarge: .badParameter
        case .limit(.pathTooDeep), .limit(.pathTooLong), .limit(.nameTooLong): .badPath
        case .limit: .blockTooLarge
        case .malformedDirectory: .conflict
        case .unsorted, .directoryInRun, .corruptRun: .internalError
        }
    }
}
