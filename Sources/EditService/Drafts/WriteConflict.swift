import DatasetEditing
import IngestAPI

/// Why a new version would not let the newer of two writes win (RFC 0058).
package enum WriteConflict: CodedError, Equatable {
    /// - `draft` is `nil` for an import.
    case overtaken(ConflictingPaths, dataset: String, draft: String?)
    case pendingObjects(ConflictingPaths, dataset: String)

    package var errorCode: ErrorCode {
        switch self {
        case .overtaken: .commitConflict
        case .pendingObjects: .uncommittedObjects
        }
    }

    package var description: String {
        switch self {
        case .overtaken(let paths, let dataset, let draft?):
            "'\(dataset)' has changed at \(paths) since the draft '\(draft)' wrote there, so nothing "
                + "was committed; write those paths to the draft again, or replace the newer changes "
                + "with --overwrite or ?overwrite=true"
        case .overtaken(let paths, let dataset, nil):
            "'\(dataset)' has changed at \(paths) during the import, so nothing was committed; to "
                + "replace the newer changes, import again with --overwrite or ?overwrite=true"
        case .pendingObjects(let paths, let dataset):
            "'\(dataset)' has uncommitted S3 changes at \(paths) that would hide this write, so no "
                + "version was made; commit them with `ingest-cli commit \(dataset)`, and repeat it"
        }
    }
}
