import Importer
import Multiformats

/// A file or directory on disk, with the options that determine its CID.
///
/// The defaults are those of `ingest-cli add`.
public struct FileTree: Sendable {
    /// A symlink is stored as a symlink, unless the path ends with a slash.
    public var path: String
    /// Unless it is set, a new version takes the CID options of its dataset.
    public var profile: ImportProfile {
        get { chosenProfile ?? .unixfsV1_2025 }
        set { chosenProfile = newValue }
    }
    package private(set) var chosenProfile: ImportProfile?
    /// Deviations from the profile, such as another chunker.
    public var overrides = ImportOptions.Overrides()
    /// Whether entries whose names start with a dot are included.
    public var includesHidden = true
    /// Stores the targets of symlinks instead of the links. Broken links and cycles are errors.
    public var followsSymlinks = false
    /// Allows the upload of a tree that has no file, but symlinks to data outside itself.
    public var keepsOutwardSymlinks = false
    /// Entries to skip, in .gitignore syntax.
    public var ignorePatterns: [String] = []

    public init(_ path: String, profile: ImportProfile? = nil) {
        self.path = path
        chosenProfile = profile
    }

    /// Reads the tree and computes its root on all cores, without storing any block.
    ///
    /// - Parameter onEntry: Receives each entry below the root, children before their directory.
    /// - Throws: `ImportOptionsError` for invalid options, or an error that names an entry that is
    ///   unreadable or changes while it is read.
    public func computeRoot(
        onEntry: @escaping @Sendable (ImportedEntry) throws -> Void = { _ in }
    ) async throws -> ImportedTree {
        let options = try ImportOptions(profile: profile, overrides: overrides)
        let log = EntryLog(onEntry)
        let pipeline = try ImportWorkshop().makePipeline(options, sink: log)
        let job = LocalImport(input: try makeInput(), pipeline: pipeline, meter: ProgressMeter())
        let (root, omissions) = try await job.run()
        try log.closeBefore(root)
        return ImportedTree(root, omissions)
    }

    package func makeInput() throws -> AddInput {
        guard !path.utf8.contains(0) else { throw SourceError("a path cannot contain a NUL byte") }
        var input = AddInput(source: .trees([try AddInput.tree(RawPath(bytes: path.utf8))]))
        input.includesHidden = includesHidden
        input.followsSymlinks = followsSymlinks
        input.keepsOutwardLinks = keepsOutwardSymlinks
        input.readAttributes(for: overrides)
        for pattern in ignorePatterns { input.rules.add(line: Array(pattern.utf8)) }
        return input
    }
}

/// The root of an imported `FileTree`, and the entries that it does not contain.
public struct ImportedTree: Sendable {
    public let cid: CID
    /// The total length of all blocks; a block that is linked twice counts twice.
    public let cumulativeByteCount: UInt64
    /// Skipped entries whose names start with a dot. A directory counts as one.
    public let skippedHiddenCount: Int
    /// Sockets, FIFOs and devices, which UnixFS cannot represent.
    public let skippedSpecialPaths: [String]
    /// Skipped hidden files that a data format needs, such as Zarr's `.zarray`: one for each name.
    public let skippedFormatPaths: [String]
    /// Entries that were removed or moved while the tree was read, and are not in it.
    public let skippedChangedPaths: [String]
    /// False if the source has, or may have, an entry that is neither in the root nor excluded.
    /// `ingest-cli add` then exits with 3.
    public let isComplete: Bool

    package init(_ root: ImportedEntry, _ omissions: [WalkOmissions]) {
        cid = root.cid
        cumulativeByteCount = root.cumulativeByteCount
        skippedHiddenCount = omissions.reduce(0) { $0 + $1.hiddenCount }
        skippedSpecialPaths = omissions.flatMap(\.specialPaths)
        skippedFormatPaths = omissions.flatMap { $0.formatPaths.values.sorted() }
        skippedChangedPaths = omissions.flatMap { $0.vanishedPaths + $0.moved.missed.first }
        isComplete = !omissions.contains(where: \.isPartial)
    }
}
