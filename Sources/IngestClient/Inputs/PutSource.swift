import FileImport
import Importer
import IngestAPI

/// What a put knows about its source before it reads any content.
enum PutSource: Equatable {
    /// A file, symlink or stream. Only a stream can lack a name.
    case file(name: [UInt8]?)
    case directory(name: [UInt8])
    case several
    /// Its members merge with the destination.
    case archive

    /// Less content is sent again faster than it is compared, and shares shards with other writes.
    private static let comparedByteCount = 1 << 20
    /// About what a file adds to its directory, shard and index.
    private static let fileOverheadByteCount = 256
    private static let sampleCount = 8

    init(_ input: AddInput) throws {
        switch input.source {
        case _ where input.archive != nil: self = .archive
        case .stream(_, let name): self = .file(name: name)
        case .trees(let trees) where trees.count == 1:
            let isDirectory = try input.walks()[0].next()?.kind == .directory
            self = isDirectory ? .directory(name: trees[0].name) : .file(name: trees[0].name)
        case .trees: self = .several
        }
    }

    /// The target of the upload. It ends in a slash if the upload must carry the names.
    func path(at destination: DatasetPath) throws -> DatasetPath {
        let enclosing = DatasetPath(components: destination.components, endsInSlash: true)
        let name: [UInt8]?
        switch self {
        case .several: return enclosing
        case .archive: return DatasetPath(components: destination.components)
        case .directory(let own) where destination.endsInSlash: name = own
        case .file(let own) where destination.endsInSlash || destination.isRoot: name = own
        case .directory, .file: return destination
        }
        guard let name else {
            throw SourceError("standard input has no name; end the destination with a file name")
        }
        // A query holds only UTF-8.
        guard String(validating: name, as: UTF8.self) != nil else { return enclosing }
        return enclosing.destination(ofEntryNamed: name)
    }

    /// - Throws: `typeConflict` if a file would replace a directory, or the reverse.
    func check(against target: EditTargetDocument, at path: DatasetPath) throws {
        guard let entry = target.entry else { return }
        let isFile = if case .file = self { !path.endsInSlash } else { false }
        guard isFile == (entry.type == .directory) else { return }
        let shown = "'\(target.dataset)/\(DatasetPath(components: path.components))'"
        let message =
            isFile
            ? "\(shown) is a directory; end the destination with / to put the file in it, or remove it first"
            : "\(shown) is not a directory; remove it first, or choose another path"
        throw ClientError.refused(ErrorDocument(.typeConflict, message))
    }

    /// The paths of a few files, chosen in proportion to their sizes; none for a small source.
    static func sample(of input: AddInput) throws -> [[[UInt8]]] {
        var chosen: [(key: Double, names: [[UInt8]])] = []
        var (byteCount, fraction) = (0, 0.0)
        // The upload reports what cannot be read.
        var scan = SourceScan { _ in }
        try scan.walk(input) { entry in
            guard entry.kind == .file, entry.status.byteCount > 0 else { return }
            byteCount += entry.status.byteCount + fileOverheadByteCount
            // Sequential Poisson sampling, with multiples of the golden ratio as random numbers.
            fraction = (fraction + 0.618_033_988_749_895).truncatingRemainder(dividingBy: 1)
            let key = fraction / Double(entry.status.byteCount)
            guard chosen.count < sampleCount || key < chosen[sampleCount - 1].key else { return }
            chosen.append((key, Array(entry.path.components)))
            chosen = Array(chosen.sorted { $0.key < $1.key }.prefix(sampleCount))
        }
        return byteCount < comparedByteCount ? [] : chosen.map(\.names)
    }
}
