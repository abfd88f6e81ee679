import FileImport
import IngestAPI
import Multiformats

/// An entry of a directory.
public struct ListedEntry: Equatable, Sendable {
    /// The exact name, which need not be UTF-8.
    public let nameBytes: [UInt8]
    public let cid: CID
    /// The total length of the entry's blocks, as its directory states it.
    public let cumulativeByteCount: UInt64

    public var name: String { String(decoding: nameBytes, as: UTF8.self) }
}

/// What `download` saves, and what it does with partial output.
public struct DownloadOptions: Sendable {
    /// Keeps partial output after a failure, and continues the partial output of an earlier call.
    public var resumes = false
    /// .gitignore patterns, relative to the downloaded directory. Without any, all is included.
    public var includePatterns: [String] = []
    public var excludePatterns: [String] = []
    /// Saves the root even if it is a symlink, whose target the uploader chose.
    public var allowsSymlink = false

    public init() {}
}

/// A completed download.
public struct DownloadResult: Sendable {
    public let cid: CID
    public let path: String
    /// The saved files and symlinks, and the bytes of their content.
    public let fileCount: Int
    public let byteCount: Int
}

/// Reads of `ROOT[/path]`, where the root is a CID, `NAME` or `NAME@VERSION`. Every block is verified
/// against its CID. Every call throws `CancellationError`, `ServiceFailure` or what its closure threw.
extension IngestService {
    /// The entries of a directory in stored order, or else the file itself.
    public func list(_ reference: String) async throws -> [ListedEntry] {
        var entries: [ListedEntry] = []
        try await list(reference) { entries.append($0) }
        return entries
    }

    /// Like `list`, for a directory that may not fit in memory.
    public func list(_ reference: String, onEntry: (ListedEntry) throws -> Void) async throws {
        try await withClient { client in
            try await Self.resolve(reference, client).list(client) { name, cid, byteCount in
                try CallerError.wrapping {
                    try onEntry(
                        ListedEntry(nameBytes: name, cid: cid, cumulativeByteCount: byteCount))
                }
            }
        }
    }

    /// Passes on the content of a file in order. A buffer is valid only during the call.
    public func read(_ reference: String, onBytes: (UnsafeRawBufferPointer) throws -> Void)
        async throws
    {
        try await withClient { client in
            let content = try await Self.resolveWhole(reference, client)
            try await Download(content, client, ProgressMeter(), notify: onNotice).stream { bytes in
                try CallerError.wrapping { try onBytes(bytes) }
            }
        }
    }

    /// Saves a file or directory at `path`, or in it if that is an existing directory.
    ///
    /// Files get their names only when the download is complete, and nothing is overwritten.
    @discardableResult
    public func download(
        _ reference: String, to path: String, options: DownloadOptions = DownloadOptions()
    )
        async throws -> DownloadResult
    {
        try await withClient { client in
            guard !path.utf8.contains(0) else {
                throw DownloadError.failed("a path cannot contain a NUL byte")
            }
            let content = try await Self.resolveWhole(reference, client)
            var settings = Download.Settings()
            settings.resumes = options.resumes
            settings.selection = EntrySelection(
                included: IgnoreRules(
                    lines: options.includePatterns.map { Array($0.utf8) }, accents: .exact),
                excluded: IgnoreRules(lines: options.excludePatterns.map { Array($0.utf8) }))
            let download = try await Download(
                content, client, ProgressMeter(), settings, notify: onNotice)
            if !options.allowsSymlink, let target = try download.symlinkTarget() {
                throw DownloadError.failed(
                    "\(reference) is a symlink to \(target); set allowsSymlink to save it")
            }
            let saved = try await download.save(
                to: Destination(RawPath(bytes: path.utf8), defaultName: content.lastName))
            return DownloadResult(
                cid: download.item.cid, path: saved.description, fileCount: download.fileCount,
                byteCount: download.byteCount)
        }
    }

    /// Refuses a name whose newest version lacks acknowledged S3 objects.
    private static func resolveWhole(_ reference: String, _ client: ServiceClient) async throws
        -> ContentPath
    {
        let content = try await resolve(reference, client)
        guard let name = content.incompleteDataset else { return content }
        throw ClientError.refused(
            ErrorDocument(
                .uncommittedObjects,
                "'\(name)' has uncommitted S3 objects, which its newest version lacks; commit them "
                    + "first, or read \(name)@latest to ignore them"))
    }

    private static func resolve(_ reference: String, _ client: ServiceClient) async throws
        -> ContentPath
    {
        try await ContentPath(RawPath(bytes: reference.utf8)) {
            try await client.resolvePath($0, owner: nil)
        }
    }
}
