/// An upload stopped on the client, but the service may still hold it.
package enum UploadInterruption: Error {
    /// Repeating the upload resumes it.
    case stillOpen(upload: String, cause: any Error)
    /// A single-request upload was cancelled before its response arrived.
    case outcomeUnknown
}
