import ClusterCore
import ImportPipeline
import Multiformats

/// Receives the blocks of one upload, and makes its root visible.
protocol ImportSession: BlockSink {
    /// `nil` without a target.
    var edit: UploadEdit? { get }
    /// Set once another request has aborted the upload.
    var abortError: CommitError? { get }
    func commit(_ content: any UploadContent, expecting root: CID?) async throws -> UploadResult
    func abort(reason: String) async
}

extension UploadSession: ImportSession {
    var abortError: CommitError? { isLive ? nil : .aborted(id) }
}
