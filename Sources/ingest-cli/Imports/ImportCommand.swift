import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import PosixIO

struct ImportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Make the servers fetch a bucket, URLs or a mounted directory into a dataset.",
        usage: """
            ingest-cli import [<options>] <source> <name/path>
            ingest-cli import [<options>] --urls <file> <name/path>
            """,
        discussion: """
            The source is s3://BUCKET/PREFIX/, an HTTP URL, or file:///PATH/ as the servers see it. It \
            must be below a prefix in their import.sources. Its contents merge into the path, as one \
            new version. The import continues if this command exits.

            A repeated import fetches only what has changed. If objects fail, they are named, \
            nothing is committed and the exit code is 3; a rerun continues from what was fetched.

            Examples:
              ingest-cli import s3://archive/2025/ photos/2025
              ingest-cli import --delete --rate 200MB file:///mnt/share/ share
              ingest-cli import --detach --urls list.txt crawl
            """)

    private static let listByteLimit = 1 << 30

    @Argument(
        help: ArgumentHelp(
            "The source, unless --urls is given, followed by the destination.", valueName: "source")
    )
    var arguments: [String]

    @Option(
        help: ArgumentHelp(
            "Import the HTTP URLs in this local file, or - for standard input. Each line is URL [PATH] [SHA-256].",
            valueName: "file"), completion: .file())
    var urls: RawArgument?

    @Option(
        help:
            "Unpack the source, which is one archive: tar (plain, gzip, zstd, xz or bzip2) or zip.")
    var format: String?

    @Option(help: SourceFlags.maxExpansionHelp)
    var maxExpansion: Int?

    @Option(help: SourceFlags.nameEncodingHelp)
    var nameEncoding: String?

    @Option(
        name: [.long, .customLong("exclude")], parsing: .singleValue,
        help:
            "Skip entries that match this .gitignore pattern, and keep them with --delete. Repeatable."
    )
    var ignore: [RawArgument] = []

    @Option(help: "File of .gitignore patterns, one per line.", completion: .file())
    var ignoreRulesPath: RawArgument?

    @Flag(help: "Remove the files below the path that the source does not have.")
    var delete = false

    @Flag(
        help:
            "Store what the symlinks of a mounted directory point to, if import.sources allows those paths."
    )
    var dereferenceSymlinks = false

    @Flag(help: "Do not verify or keep the ETags of a bucket in which they only look like MD5s.")
    var opaqueEtags = false

    @Flag(help: "Commit although objects have failed. Their previous versions stay.")
    var keepGoing = false

    @Flag(help: "Also replace the paths that other writers change during the import.")
    var overwrite = false

    @Option(help: "Bytes per second that all servers together read from the source, e.g. 200MB.")
    var rate: String?

    @Flag(help: "Print the import's ID and exit; follow it with `imports watch`.")
    var detach = false

    @Option(name: .shortAndLong, help: "Describe the new version.")
    var message: String?

    @Option(
        help: ArgumentHelp(
            "Fail unless this version is still the newest; 0 if there must be none.",
            valueName: "number"))
    var ifVersion: Int?

    @OptionGroup var output: ImportOutputFlags
    @OptionGroup(title: "CID options") var importFlags: ImportFlags
    @OptionGroup(title: "Storage options") var storageFlags: StorageFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        // Not in `validate`, which would blame the value of an unknown option.
        guard arguments.count == (urls == nil ? 2 : 1) else {
            throw ValidationError(
                "specify a source or --urls, and a destination, e.g. import s3://bucket/ photos")
        }
        let source = try urls.map(Self.loadList) ?? Array(arguments[0].utf8)
        let isMounted = try urls == nil && SourceURL(arguments[0]).scheme == .file
        if !isMounted, format == nil,
            importFlags.preserveMode == true || importFlags.preserveMtime == true
        {
            Console.shared.warn("buckets and URLs have no modes or modification times to preserve")
        }
        try await service.withClient { client in
            let target = try await client.editTarget(
                arguments[arguments.count - 1], isOwn: true, draft: nil)
            let policy =
                try [QueryItem(name: "name", value: target.location.name)]
                + storageFlags.queryItems()
            // The next request reports whatever makes this one fail.
            let capacity =
                detach ? nil : try? await client.plan(fileByteCounts: [], policy).capacity
            let job = try await client.startImport(source, query(for: target))
            if detach { return try service.report(job, as: job.id) }
            try await output.follow(job, client, service, capacity: capacity)
        }
    }

    /// The bytes are sent as they are, because only the service knows which `#` begins a comment.
    private static func loadList(_ path: RawArgument) throws -> [UInt8] {
        try TypedFile(path, byteLimit: listByteLimit).decoded { bytes in
            let text = try TextFile.normalized(bytes)
            try TextFile.checkIsUTF8(text, comments: .hashLines)
            return text
        }
    }

    private func query(for target: EditTargetDocument) throws -> [QueryItem] {
        let location = try target.location
        let ignored = try IgnorePatterns.load(
            file: ignoreRulesPath.map { try TypedFile($0) }, arguments: ignore)
        let own = [QueryItem](nonEmpty: [
            "name": location.name, "target": "\(location.path)",
            "urls": urls == nil ? nil : "true", "delete": delete ? "true" : nil,
            "format": format, "max-expansion": maxExpansion?.description,
            "name-encoding": nameEncoding, "ignore": ignored.lines.joined(separator: "\n"),
            "keep-going": keepGoing ? "true" : nil, "overwrite": overwrite ? "true" : nil,
            "dereference-symlinks": dereferenceSymlinks ? "true" : nil,
            "opaque-etags": opaqueEtags ? "true" : nil,
            "rate": try rate.map { "\(try FlagValue.size($0, flag: "--rate"))" },
            "message": message, "if-version": ifVersion?.description,
        ])
        return try own + importFlags.queryItems(defaultProfile: nil) + storageFlags.queryItems()
    }
}
