import NIOCore
import UploadService

/// One `POST /add` on its way: reads the body, feeds the import, and collects the answer's lines.
///
/// The answer begins before the body has ended when there is much of it, so the work is done in two
/// stretches by whoever drives it: first until there is enough to begin an answer, then to the end.
///
/// `@unchecked Sendable`: the first stretch runs in the request's handler, the second in the writer
/// of its answer, which Hummingbird calls after the handler has returned.
final class AddRequest: @unchecked Sendable {
    private let body: UploadBody
    private let upload: SingleRequestUpload
    let lines: AnswerLines
    /// Held as long as the upload goes on.
    private let slot: UploadSlot

    init(body: UploadBody, upload: SingleRequestUpload, lines: AnswerLines, slot: UploadSlot) {
        self.body = body
        self.upload = upload
        self.lines = lines
        self.slot = slot
    }

    /// Goes on until the body has ended and the root is committed, or until there are enough lines
    /// to send.
    ///
    /// - Returns: Whether the upload is complete.
    /// - Throws: What failed; the upload is aborted then and nothing of it is left.
    func advance() async throws -> Bool {
        do {
            while let piece = try await body.next() {
                try await upload.take(piece)
                if lines.isReady { return false }
            }
            lines.closeWith(try await upload.finish())
            return true
        } catch {
            let error = upload.abortError ?? error
            await abort(error)
            throw error
        }
    }

    func abort(_ error: any Error) async {
        await upload.abort(reason: Problem(error).message)
    }
}
