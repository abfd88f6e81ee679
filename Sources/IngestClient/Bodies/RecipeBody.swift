import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// The CAR of an `ArchiveRecipe` as a request body that can start at any offset.
///
/// `@unchecked Sendable`: the transport requests one piece at a time, and `begin` is called only
/// between requests.
final class RecipeBody: SourceBody, @unchecked Sendable {
    struct Content {
        let root: ImportedEntry
        let header: CARHeader
        let recipe: ArchiveRecipe
        /// The location on disk of the first name of each path in the recipe.
        let locations: [[UInt8]: RawPath]
        var followsSymlinks = false
        var omissions: [WalkOmissions] = []
        /// A file may have changed, e.g. by growing, if it still has the bytes that were hashed.
        var isLive = false
    }

    private let content: Content
    private let readers: WorkerPool
    private let opening: [UInt8]
    private let closing: [UInt8]
    private let length: UInt64
    /// The body offsets of the next section and of the first byte to send.
    private var position: UInt64 = 0
    private var start: UInt64 = 0
    private var recipeOffset: UInt64 = 0
    private var source: ArchiveRecipe.File?
    private var file: FileDescriptor?
    private var parent: (names: ArraySlice<[UInt8]>, directory: Directory)?

    /// - Parameter form: Wraps the CAR in a multipart form; `nil` sends it bare.
    init(_ content: Content, form: MultipartWriter?) throws {
        var (form, head, end) = (form, [UInt8](), [UInt8]())
        let path = try ImportPath(components: [Array("upload.car".utf8)])
        form?.appendHead(of: UploadEntry(kind: .file, path: path), to: &head)
        form?.appendEnd(to: &end)
        head += content.header.encoded
        self.content = content
        opening = head
        closing = end
        length = UInt64(head.count + end.count) + content.recipe.byteCount
        readers = try WorkerPool(name: "read", threadCount: 1)
    }

    var byteCount: UInt64? { length }

    var omissions: [WalkOmissions] { content.omissions }

    func begin(at offset: UInt64) {
        start = offset
        if offset < position { (position, recipeOffset) = (0, 0) }
    }

    func next() async throws -> TransferBuffer? {
        guard max(position, start) < length else { return nil }
        return try await readers.run { [self] in try nextPiece() }
    }

    func finish() -> ImportedEntry { content.root }

    func abandon() {}

    private func nextPiece() throws -> TransferBuffer {
        var piece = TransferBuffer(capacity: 2 * FormReader.pieceByteCount)
        while position < length, piece.byteCount < FormReader.pieceByteCount / 2 {
            let section = try nextSection()
            let end = position + UInt64(section.byteCount)
            defer { position = end }
            guard end > start else { continue }
            piece.append(section.head)
            if !section.content.isEmpty { try read(section, into: &piece) }
            piece.append(section.tail)
            if position < start { piece.dropFirst(Int(start - position)) }
        }
        return piece
    }

    private func nextSection() throws -> ArchiveRecipe.Section {
        if position == 0 { return ArchiveRecipe.Section(head: opening) }
        while let step = try content.recipe.step(at: &recipeOffset) {
            switch step {
            case .file(let next): (source, file) = (next, nil)
            case .section(let section): return section
            }
        }
        return ArchiveRecipe.Section(head: closing)
    }

    private func read(_ section: ArchiveRecipe.Section, into piece: inout TransferBuffer) throws {
        let range = section.content
        guard let source else { preconditionFailure("a file step precedes its sections") }
        do {
            let file = try self.file ?? openSource(source.path)
            self.file = file
            let count = try piece.append(atMost: range.count) {
                try file.fill($0, at: range.lowerBound)
            }
            let now = try ArchiveRecipe.File(source.path, file.loadStatus())
            let looksUnchanged = now.byteCount == source.byteCount && now.mtime == source.mtime
            guard count == range.count, looksUnchanged || content.isLive else {
                throw FileChanged(path: file.path)
            }
            if !source.stamp.isEmpty, now.stamp == source.stamp { return }
            // A write with a restored mtime looks like a chmod, so only the content can tell.
            let isIntact = try piece.withBytes { try Self.matchesCID(section, $0.suffix(count)) }
            guard isIntact ?? source.stamp.isEmpty else { throw FileChanged(path: file.path) }
        } catch let error as IOError where error.isAboutKind || error.isGone {
            throw SourceChanged(by: error)
        }
    }

    /// - Returns: `nil` for a range of a CAR file, which has no CID of its own.
    private static func matchesCID(
        _ section: ArchiveRecipe.Section, _ content: Slice<UnsafeRawBufferPointer>
    ) throws -> Bool? {
        if section.head.isEmpty { return nil }
        let (length, cid) = try section.head.withUnsafeBytes { head in
            var cursor = ByteCursor(head)
            return (try cursor.count(), try cursor.cid())
        }
        var bytes = section.head
        bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: content))
        bytes.append(contentsOf: section.tail)
        return try bytes.withUnsafeBytes { bytes in
            let block = UnsafeRawBufferPointer(rebasing: bytes.suffix(length - cid.byteCount))
            return try BlockVerifier().verify(cid, block)
        }
    }

    /// Opens one name at a time, because a whole path may exceed PATH_MAX.
    private func openSource(_ path: ImportPath) throws -> FileDescriptor {
        let (names, follows) = (path.components, content.followsSymlinks)
        let name = names[names.count - 1]
        if let parent, parent.names == names.dropLast() {
            return try parent.directory.openFile(name, followingLinks: follows)
        }
        guard let top = content.locations[names[0]]?.bytes else {
            preconditionFailure("every path starts with the name of a tree")
        }
        if names.count == 1 { return try Directory.current.openFile(top, followingLinks: true) }
        var directory = try Directory.current.openDirectory(top, followingLinks: true)
        for inner in names.dropFirst().dropLast() {
            directory = try directory.openDirectory(inner, followingLinks: follows)
        }
        parent = (names.dropLast(), directory)
        return try directory.openFile(name, followingLinks: follows)
    }
}
