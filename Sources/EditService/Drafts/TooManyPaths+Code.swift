import DatasetEditing
import IngestAPI

extension TooManyPaths: CodedError {
    package var errorCode: ErrorCode { .badRequest }
}
