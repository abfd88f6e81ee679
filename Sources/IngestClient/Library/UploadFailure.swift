import FileImport
import IngestAPI

/// The name of `UploadFailure` for calls that are not uploads.
public typealias ServiceFailure = UploadFailure

/// Why a call of `IngestService` failed.
public struct UploadFailure: Error, CustomStringConvertible {
    /// What happened, for people.
    public let description: String
    /// The service's error code, such as `no-space`; `nil` for a local or network failure.
    public let code: String?
    /// The ID of the upload if it is still open. Repeating the call resumes it.
    public let openUpload: String?

    init(_ error: any Error) {
        var cause = error
        var upload: String?
        if case UploadInterruption.stillOpen(let id, let inner) = error {
            (upload, cause) = (id, inner)
        }
        openUpload = upload
        if case DownloadError.unresolved(let document) = cause {
            cause = ClientError.refused(document)
        }
        // The full descriptions of these errors recommend flags of the CLI.
        let plain = (cause as? ClientError)?.cause ?? (cause as? SourceError)?.firstFailure
        description = plain ?? "\(cause)"
        code =
            ((cause as? ClientError)?.errorCode ?? (cause as? CIDOptionsDiffer)?.errorCode)?
            .rawValue
    }
}
