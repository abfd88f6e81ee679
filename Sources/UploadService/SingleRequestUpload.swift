import ClusterCore
import NIOCore

/// An upload without a journal, which ends with its request. One task at a time uses it.
package final class SingleRequestUpload {
    private let content: any UploadContent
    private let session: UploadSession
    private var hasEnded = false

    init(content: any UploadContent, session: UploadSession) {
        self.content = content
        self.session = session
    }

    deinit {
        if hasEnded { return }
        // A deinitializer cannot wait, and nothing else refers to these objects any more.
        nonisolated(unsafe) let (content, session) = (content, session)
        Task {
            await content.abandon()
            await session.abort(reason: "the client disconnected before the response started")
        }
    }

    /// Set once another request has aborted the upload. It explains any other error.
    package var abortError: (any Error)? {
        session.isLive ? nil : CommitError.aborted(session.id)
    }

    /// - Parameter piece: From `UploadBody.next`.
    package func take(_ piece: ByteBuffer) async throws {
        if let abortError { throw abortError }
        try await content.prepare()
        try await content.take(piece)
    }

    package func finish() async throws -> UploadResult {
        let result = try await session.commit(content, expecting: nil)
        hasEnded = true
        return result
    }

    /// Does nothing after a commit or an earlier abort.
    package func abort(reason: String) async {
        if hasEnded { return }
        hasEnded = true
        await content.abandon()
        await session.abort(reason: reason)
    }
}
