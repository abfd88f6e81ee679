import NIOCore
import UploadService

/// One `POST /add` on its way: reads the body, feeds the import, and collects the answer's lines.
///
/// `@unchecked Sendable`: one task at a time drives it.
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
