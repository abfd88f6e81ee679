import ImportPipeline
import Importer
import IngestAPI
import NIOCore

/// Files, directories and symlinks, one per part.
final class FileTreeContent: UploadContent {
    private(set) var pipeline: ImportPipeline
    let boundary: MultipartBoundary
    var reader: UploadReader
    private let progress: ProgressReport?
    /// Pauses at each further top-level entry instead of rejecting it.
    var splitsRoots = false
    /// Otherwise a text field becomes a file that is named by its CID.
    var requiresNames = false
    /// The first path component of the current root; empty if the root has no name.
    private var rootName: [UInt8]?
    /// The entry that starts the next root, and the rest of its piece.
    private var nextRoot: (event: UploadReader.Event, rest: ByteBuffer)?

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
                if splitsRoots, startsNextRoot(event) {
                    var rest = piece
                    rest.moveReaderIndex(forwardBy: bytes.count - input.count)
                    nextRoot = (event, rest)
                    return
                }
                try handle(event)
            }
        }
    }

    /// Whether the current root must be finished and `beginNextRoot` called before the next piece.
    var isAtNextRoot: Bool { nextRoot != nil }

    func beginNextRoot(with pipeline: ImportPipeline) async throws {
        guard let (event, rest) = nextRoot else { return }
        nextRoot = nil
        self.pipeline = pipeline
        try handle(event)
        try await take(rest)
    }

    private func startsNextRoot(_ event: UploadReader.Event) -> Bool {
        switch event {
        case .data, .endFile: return false
        case .beginFile(let entry), .directory(let entry), .symlink(let entry, _):
            let (names, previous) = (entry.path.components, rootName)
            rootName = names.first ?? []
            // A directory without a name contains all later entries.
            if names.isEmpty, entry.kind == .directory { splitsRoots = false }
            let isTopLevelFile = names.count <= 1 && entry.kind != .directory
            return previous != nil && splitsRoots && (isTopLevelFile || rootName != previous)
        }
    }

    private func handle(_ event: UploadReader.Event) throws {
        switch event {
        case .beginFile(let entry):
            if requiresNames, entry.path.components.isEmpty { throw UnnamedPart() }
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

    func finish() async throws -> ImportedEntry {
        if !isAtNextRoot { try reader.finish() }
        return try await pipeline.finish()
    }

    func abandon() async {
        await pipeline.abandon()
    }
}

private struct UnnamedPart: CodedError {
    var errorCode: ErrorCode { .badMultipart }
    var description: String {
        "a part of the form has no file name, so nothing was stored; with curl, write "
            + "-F file=@PATH, including the @"
    }
}
