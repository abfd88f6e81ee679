/// The query parameters of `POST /imports`. The source is in the body, which no log records.
package struct ImportParameters: Equatable, Sendable {
    package enum ArchiveFormat: String, CaseIterable, Sendable { case tar, zip }

    /// The name, the target, and the options of the version.
    package var add: AddParameters
    package let path: DatasetPath
    /// The body is a list of URLs, and not one source.
    package let isList: Bool
    /// Removes what the source does not have.
    package let deletes: Bool
    package let keepsGoing: Bool
    /// Also replaces paths that change during the import.
    package let overwrites: Bool
    /// Stores what the symlinks of a mounted directory point to.
    package let followsSymlinks: Bool
    /// The ETags of a bucket only look like MD5s, so they are neither verified nor kept.
    package let hasOpaqueETags: Bool
    /// For all peers together.
    package let bytesPerSecond: Int?
    /// Set if the source is one archive to unpack.
    package let archive: ArchiveFormat?
    package let maxExpansion: Int?
    /// Of the names in a zip.
    package let nameEncoding: String?
    /// Patterns as in a `.gitignore`.
    package let ignored: [[UInt8]]

    private static let names = [
        "urls", "delete", "keep-going", "rate", "format", "max-expansion", "name-encoding",
        "ignore", "dereference-symlinks", "opaque-etags", "overwrite",
    ]
    private static let refused = [
        "draft", "base", "mode", "mtime", "wrap-with-directory", "if-absent", "if-unchanged-since",
    ]

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        var reader = try ParameterReader(items.filter { Self.names.contains($0.name) })
        isList = try reader.flag("urls") ?? false
        deletes = try reader.flag("delete") ?? false
        keepsGoing = try reader.flag("keep-going") ?? false
        overwrites = try reader.flag("overwrite") ?? false
        followsSymlinks = try reader.flag("dereference-symlinks") ?? false
        hasOpaqueETags = try reader.flag("opaque-etags") ?? false
        bytesPerSecond = try reader.size("rate", in: 1024...Int.max)
        archive = try reader.choice("format")
        maxExpansion = try reader.number("max-expansion", in: 0...Int(1) << 53)
        ignored = try reader.text("ignore")?.utf8.split(separator: 0x0A).map(Array.init) ?? []
        nameEncoding = try reader.text("name-encoding")
        if let nameEncoding, archive != .zip {
            throw .unsupported(
                name: "name-encoding", value: nameEncoding, advice: "it requires format=zip")
        }
        if let archive, isList || deletes {
            throw .contradiction(
                "format=\(archive.rawValue)", isList ? "urls" : "delete",
                advice: "an import unpacks one archive and merges it into the path")
        }
        if let archive, followsSymlinks {
            throw .contradiction(
                "format=\(archive.rawValue)", "dereference-symlinks",
                advice: "the symlinks of an archive are stored as they are")
        }
        var rest = items.filter { !Self.names.contains($0.name) }
        if let item = rest.first(where: { Self.refused.contains($0.name) }) {
            throw .unsupported(
                name: item.name, value: item.value ?? "", advice: "it does not apply to an import")
        }
        guard rest.contains(where: { $0.name == "name" && $0.value?.isEmpty == false }) else {
            throw .invalid(name: "name", value: "", expected: "the name of a dataset")
        }
        if !rest.contains(where: { $0.name == "target" }) {
            rest.append(QueryItem(name: "target", value: "."))
        }
        add = try AddParameters(parsing: rest, now: now)
        add.overrides.wrap = nil
        path = add.target?.path ?? DatasetPath()
    }
}
