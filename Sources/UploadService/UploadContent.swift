import Importer
import NIOCore

/// What the body of an upload holds: files of a form, or an archive in one of its parts.
protocol UploadContent: AnyObject {
    /// Called before each piece; may wait.
    func prepare() async throws
    /// Takes a piece of the body of at most `ImportPipeline.maximumRunByteCount` bytes.
    func take(_ piece: ByteBuffer) async throws
    /// The body has ended.
    func finish() async throws -> ImportedEntry
    /// The upload failed; nothing may touch its memory afterwards.
    func abandon() async
    /// Bytes of files so far.
    var contentByteCount: UInt64 { get }
    /// Whether blocks were stored that the root does not link to; valid after `finish`.
    var hasUnreachableBlocks: Bool { get }
    /// Whether the body is a CAR, whose files are not counted.
    var isArchive: Bool { get }
}

extension UploadContent {
    var hasUnreachableBlocks: Bool { false }
    var isArchive: Bool { false }
}
