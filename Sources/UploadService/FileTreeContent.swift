import ImportPipeline
import Importer
import IngestAPI
import NIOCore

/// Files, directories and symlinks, one per part.
final class FileTreeContent: UploadContent {
    let pipeline: ImportPipeline
    let boundary: MultipartBoundary
    var reader: UploadReader
    private let progress: ProgressReport?

    /// - Parameter progress: Told of the open file as it comes, unless nobody wants to know.
    init(
        boundary: MultipartBoundary, pipeline: ImportPipeline, progress: ProgressReport? = nil
    ) {
        self.pipeline = pipeline
        self.boundary = boundary
        self.progress = progress
        reader = UploadReader(boundary: boundary)
    }

    var contentByteCount: UInt64 { pipeline.contentByteCount }

    func prepare() async throws {
        try await pipeline.prepare()
    }

    func take(_ piece: ByteBuffer) async throws {
        try piece.withUnsafeReadableBytes { bytes in
            var input = bytes
            while let event = try reader.next(&input) {
                switch event {
                case .beginFile(let entry):
                    progress?.begin(entry.path)
                    pipeline.beginFile(entry.path, entry.metadata)
                case .data(let bytes):
                    try pipeline.append(bytes)
                    progress?.add(bytes.count)
                case .endFile:
                    progress?.end()
                    try pipeline.endFile()
                case .directory(let entry): pipeline.addDirectory(entry.path, entry.metadata)
                case .symlink(let entry, let target):
                    pipeline.addSymlink(entry.path, target: target, entry.metadata)
                }
            }
        }
    }

    func finish() async throws -> ImportedEntry {
        try reader.finish()
        return try await pipeline.finish()
    }

    func abandon() async {
        await pipeline.abandon()
    }
}
