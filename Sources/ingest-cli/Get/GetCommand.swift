import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import Multiformats

struct GetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get",
        abstract: "Download a file, directory or CAR, verifying every block.",
        discussion: """
            Files get their final names only when the download is complete; a failed download is \
            removed unless --resume is set. If the destination is an existing directory, entries \
            are added to it. Existing files are never overwritten. Runs of zeros become holes.

            --include and --exclude take .gitignore patterns, relative to the downloaded \
            directory. An entry is saved if it is included and not excluded.

            Examples:
              ingest-cli get photos -o restored
              ingest-cli get photos/2025/cover.jpg
              ingest-cli get --resume --keep-going photos -o restored
              ingest-cli get photos --include '*.jpg' --exclude /drafts/ -o restored
              ingest-cli get --format car photos -o photos.car
            """)

    @Argument(
        help: ArgumentHelp("Dataset name or CID, with an optional path.", valueName: "root[/path]"))
    var content: RawArgument

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Destination path; - for standard output. Default: the argument's last component, "
                + "plus .car for a CAR."),
        completion: .file())
    var output: RawArgument?

    @Option(help: "Save files and directories (unixfs) or one CAR file (car).")
    var format = ContentFormat.unixfs

    @Flag(
        help: ArgumentHelp(
            "Keep partial output after a failure, and continue earlier partial output. Data on "
                + "disk is verified instead of downloaded again."))
    var resume = false

    @Flag(
        help: "Save all entries that can be read and written, list the others and exit with code 3."
    )
    var keepGoing = false

    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Save only entries that match this pattern, and what is below them. Repeatable.",
            valueName: "pattern"))
    var include: [RawArgument] = []

    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Skip entries that match this pattern, and what is below them. Repeatable.",
            valueName: "pattern"))
    var exclude: [RawArgument] = []

    @Flag(
        help: ArgumentHelp(
            "Save the root even if it is a symlink. A later get with that path as -o writes to "
                + "the symlink's target."))
    var allowSymlink = false

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    private var writesToStandardOutput: Bool { output?.isStandardStream == true }

    func validate() throws {
        if writesToStandardOutput, resume || keepGoing {
            throw ValidationError("--resume and --keep-going need a destination path, not -o -")
        }
        if writesToStandardOutput || format == .car, !include.isEmpty || !exclude.isEmpty {
            throw ValidationError(
                "--include and --exclude select files to save; they cannot be combined with -o - "
                    + "or --format car")
        }
        for pattern in include where IgnoreRules(lines: [pattern.bytes]).isEmpty {
            throw ValidationError(
                "--include '\(pattern)' is empty or a comment; write \\# for a leading #")
        }
        if format == .car, keepGoing {
            throw ValidationError(
                "--keep-going saves files; it cannot be combined with --format car")
        }
        if format == .car, writesToStandardOutput, Console.shared.outputIsTerminal {
            throw ValidationError("a CAR is binary; redirect standard output or use -o FILE")
        }
    }

    func run() async throws {
        try await service.withClient { client in
            let path = try await ContentPath(content, owner: rootOptions.owner, client)
            let (bar, meter) = (ProgressBar(isWanted: progress), ProgressMeter())
            try await bar.showing(meter, totalByteCount: nil) {
                switch format {
                case .unixfs: try await getFiles(path, client, meter, showsTotal: bar.isShown)
                case .car: try await getArchive(path, client, meter, showsTotal: bar.isShown)
                }
            }
        }
    }

    private func getFiles(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, showsTotal: Bool
    ) async throws {
        let selection = EntrySelection(
            included: IgnoreRules(lines: include.map(\.bytes)),
            excluded: IgnoreRules(lines: exclude.map(\.bytes)))
        let omissions = keepGoing ? OmissionReport(isJSON: service.isJSON) : nil
        let download = try await Download(
            path, client, meter, resumes: resume, selection: selection, onOmitted: omissions?.add,
            notify: Console.notify)
        if writesToStandardOutput { return try await download.print() }
        if !allowSymlink, let target = try download.symlinkTarget() {
            throw CommandOutcome(
                .local, "\(content) is a symlink to \(target); use --allow-symlink to save it")
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            if showsTotal { group.addTask(operation: download.survey) }
            try await save(download, defaultName: path.lastName, omissions)
        }
        try omissions?.finish()
        if !include.isEmpty, download.fileCount == 0 {
            Console.shared.warn("--include selects no file; patterns are relative to \(content)")
        }
    }

    private func save(
        _ download: Download, defaultName: [UInt8], _ omissions: OmissionReport?
    ) async throws {
        do {
            let saved = try await download.save(to: Destination(output, defaultName: defaultName))
            try report(
                download.item.cid, saved, files: download.fileCount,
                bytes: download.byteCount, omissions)
        } catch  where keepGoing && BlockFault(error) != nil {
            let cause = CommandOutcome(error).message ?? "\(error)"
            throw CommandOutcome(.partial, "\(content) was not saved: \(cause)")
        }
    }

    private func getArchive(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, showsTotal: Bool
    ) async throws {
        let cid = try await path.terminal(client)
        if showsTotal {
            // Only UnixFS states its size, and the export reports an unreadable block.
            let item = try? UnixFSItem(cid, await client.loadVerifiedBlock(cid, in: path.root))
            meter.totalByteCount = item?.cumulativeByteCount
        }
        let export = ArchiveExport(
            root: cid, dataset: path.root, client: client, meter: meter, notify: Console.notify)
        if writesToStandardOutput {
            return try await export.stream { try Console.shared.print($0) }
        }
        let destination = try Destination(output, defaultName: path.lastName + Array(".car".utf8))
        let byteCount = try await export.save(to: destination, resumes: resume)
        try report(cid, destination.path, files: 1, bytes: byteCount)
    }

    private func report(
        _ cid: CID, _ path: RawArgument, files: Int, bytes: Int, _ omissions: OmissionReport? = nil
    ) throws {
        struct Saved: Encodable {
            var cid, path: String
            var files, bytes: Int
        }
        guard service.isJSON else { return Console.shared.printError("saved \(path)") }
        let saved = try JSONBody.encode(
            Saved(cid: "\(cid)", path: "\(path)", files: files, bytes: bytes))
        guard let omissions else { return try Console.shared.printLine(saved) }
        try omissions.print(in: saved)
    }
}
