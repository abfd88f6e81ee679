import FileImport
import Importer
import Multiformats
import PosixIO
import Spill

/// One of several CAR files that hold a DAG together.
package struct ArchivePart {
    private let status: FileStatus
    /// Without the placeholder that some tools write instead of a root.
    private let roots: [CID]
    private let sections: Range<Int>

    /// Groups CAR files into uploads: those with the same first root belong together. A file
    /// without a root could belong to any of them, so it makes all files one upload.
    package static func groups(_ paths: [RawPath]) -> [[RawPath]] {
        let parts = paths.map { path -> ArchivePart? in
            if paths.count == 1 || StreamInput.isStream(path, followingLinks: true) { return nil }
            // A file that cannot be read is uploaded by itself, which reports the reason.
            return try? ArchivePart(path)
        }
        let hasRootless = parts.contains { $0?.roots.isEmpty == true }
        var groups: [[RawPath]] = []
        var positions: [CID?: Int] = [:]
        for (path, part) in zip(paths, parts) {
            let key = hasRootless ? nil : part?.roots.first?.asV1
            if part != nil, let position = positions[key] {
                groups[position].append(path)
            } else {
                if part != nil { positions[key] = groups.count }
                groups.append([path])
            }
        }
        return groups
    }

    /// One CARv1 with the roots and sections of all files.
    ///
    /// - Parameter isStored: Selects the blocks of the upload that this one continues.
    static func joined(
        _ paths: [RawPath], omitting isStored: ((CID) throws -> Bool)?, scratch: any ScratchSpace
    )
        throws -> RecipeBody.Content
    {
        let filter = isStored.map { ArchiveFilter(omitting: $0, scratch: scratch) }
        for path in paths where filter != nil {
            try filter?.noteLinks(in: ArchivePart(path).sections, of: open(path))
        }
        let recipe = try ArchiveRecipe(scratch: scratch)
        var (roots, seen, locations) = ([CID](), Set<CID>(), [[UInt8]: RawPath]())
        for (number, path) in paths.enumerated() {
            let (part, name) = (try ArchivePart(path), Array("\(number)".utf8))
            roots += part.roots.filter { seen.insert($0.asV1).inserted }
            locations[name] = path
            try recipe.append(
                .file(ArchiveRecipe.File(ImportPath(components: [name]), part.status)))
            func append(_ range: Range<Int>) throws {
                var rest = range
                while !rest.isEmpty {
                    let piece = rest.prefix(FormReader.pieceByteCount)
                    try recipe.append(.section(ArchiveRecipe.Section(head: [], content: piece)))
                    rest = rest.dropFirst(piece.count)
                }
            }
            if let filter {
                try filter.forEachKeptRange(in: part.sections, of: open(path), append)
            } else {
                try append(part.sections)
            }
        }
        guard let root = roots.first else {
            throw SourceError("none of the CAR files has a root to pin; add the file that lists it")
        }
        return RecipeBody.Content(
            root: ImportedEntry(
                path: [], cid: root, cumulativeByteCount: 0, fileByteCount: 0, kind: .file),
            header: CARHeader(roots: roots), recipe: recipe, locations: locations)
    }

    /// Whether a root is `bafkqaaa`, the empty inline block.
    static func isPlaceholder(_ root: CID) -> Bool { root.codec == .raw && root.identityData == [] }

    private static func open(_ path: RawPath) throws -> FileDescriptor {
        try Directory.current.openFile(path.bytes, followingLinks: true)
    }

    private init(_ path: RawPath) throws {
        let file = try Self.open(path)
        let status = try file.loadStatus()
        var (reader, start, end) = (CARReader(), 0, status.byteCount)
        var header: CARHeader?
        while header == nil, start < end {
            try file.readAll(count: min(4096, end - start), at: start).withUnsafeBytes { bytes in
                if start == 0, bytes.starts(with: CARv2.pragma) {
                    let frame = try CARv2.Header(decoding: bytes)
                    end = Int(frame.dataOffset + frame.dataByteCount)
                }
                var rest = bytes
                if case .header(let found)? = try reader.next(from: &rest) { header = found }
                start += bytes.count - rest.count
            }
        }
        guard let header, start <= end, end <= status.byteCount else {
            throw SourceError("\(path) is not a complete CAR file")
        }
        self.status = status
        roots = header.roots.filter { !Self.isPlaceholder($0) }
        sections = start..<end
    }
}
