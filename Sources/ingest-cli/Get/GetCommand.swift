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
            are added to it. Existing files are overwritten only with --update, which downloads \
            only the blocks that differ. Runs of zeros become holes.

            If NAME has uncommitted S3 objects, its newest version is saved and the exit code is 3, \
            unless an automatic commit is on schedule. NAME@latest means only that version.

            --include and --exclude take .gitignore patterns, relative to the downloaded \
            directory. An entry is saved if it is included and not excluded.

            Examples:
              ingest-cli get photos -o restored
              ingest-cli get photos/2025/cover.jpg
              ingest-cli get --resume --keep-going photos -o restored
              ingest-cli get photos --include '*.jpg' --exclude /drafts/ -o restored
              ingest-cli get photos --files-from wanted.txt -o restored
              ingest-cli get --update --delete photos@7 -o restored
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
        help: ArgumentHelp(
            "Concurrent transfers, 1 to 64. Each needs about 20 MiB of memory. Default: 8, and more "
                + "while that raises the rate.", valueName: "count"))
    var streams: Int?

    @Flag(
        help: ArgumentHelp(
            "Save the root even if it is a symlink. A later get with that path as -o writes to "
                + "the symlink's target."))
    var allowSymlink = false

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup(title: "Selection options") var selecting: SelectionFlags
    @OptionGroup(title: "Update options") var updating: UpdateFlags
    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    private var writesToStandardOutput: Bool { output?.isStandardStream == true }

    func validate() throws {
        if writesToStandardOutput, resume || keepGoing {
            throw ValidationError("--resume and --keep-going need a destination path, not -o -")
        }
        if writesToStandardOutput || format == .car, !selecting.isEmpty {
            throw ValidationError(
                "--include, --exclude and --files-from select files to save; they cannot be "
                    + "combined with -o - or --format car")
        }
        if writesToStandardOutput || format == .car, updating.update {
            throw ValidationError("--update cannot be combined with -o - or --format car")
        }
        if updating.delete, output == nil {
            throw ValidationError(
                "--delete requires -o, to name the directory that it deletes from")
        }
        if let streams, !(1...64).contains(streams) {
            throw ValidationError("--streams must be between 1 and 64")
        }
        let inputs = [
            selecting.filesFrom, selecting.ignoreRulesPath, service.tokenFile, service.caFile,
        ].compactMap { $0 }
        if inputs.count(where: StreamInput.isStandardInput) > 1 {
            throw ValidationError("standard input can be read only once")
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
            let path = try await resolve(client)
            let (bar, meter) = (ProgressBar(isWanted: progress), ProgressMeter())
            try await bar.showing(meter, totalByteCount: nil) {
                switch format {
                case .unixfs: try await getFiles(path, client, meter, showsTotal: bar.isShown)
                case .car: try await getArchive(path, client, meter, showsTotal: bar.isShown)
                }
            }
            if let name = path.incompleteDataset {
                throw CommandOutcome(.partial, DraftNotice.missingObjects(of: name))
            }
        }
    }

    /// A dataset that has only uncommitted objects has no version that could be resolved.
    private func resolve(_ client: ServiceClient) async throws -> ContentPath {
        do {
            return try await ContentPath(content, owner: rootOptions.owner, client)
        } catch DownloadError.unresolved(let document) {
            // Whatever prevents the listing, the reference is still unknown.
            let drafts = try? await client.drafts(of: nil, owner: rootOptions.owner)
            let objects = drafts?.first {
                $0.needsCommit && "\(content)/".hasPrefix($0.dataset + "/")
            }
            guard let objects else { throw DownloadError.unresolved(document) }
            throw CommandOutcome(.partial, DraftNotice.missingObjects(of: objects.dataset))
        }
    }

    private func getFiles(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter, showsTotal: Bool
    ) async throws {
        let named = try NamedSelection(selecting)
        var settings = Download.Settings()
        settings.resumes = resume
        settings.keepsGoing = keepGoing
        settings.selection = named.selection
        settings.streamCount = streams
        settings.recordsHome = Download.Settings.defaultRecordsHome
        settings.dotfilesHome = Download.Settings.defaultDotfilesHome
        let download = try await Download(path, client, meter, settings, notify: Console.notify)
        if writesToStandardOutput { return try await download.print() }
        if !allowSymlink, let target = try download.symlinkTarget() {
            throw CommandOutcome(
                .local, "\(content) is a symlink to \(target); use --allow-symlink to save it")
        }
        let isDirectory = download.item.node.isDirectory
        if !isDirectory, selecting.filesFrom != nil {
            throw CommandOutcome(.local, "--files-from needs a directory, but \(content) is a file")
        }
        let destination = try Destination(output, defaultName: path.lastName)
        if updating.delete, isDirectory, !named.patterns(startingWith: destination).isEmpty {
            // A plan shows whether such a pattern matches after all.
            _ = try await Download(path, client, ProgressMeter(), settings, notify: { _ in })
                .planUpdate(of: destination, updating.settings)
            if let (given, meant) = named.patterns(startingWith: destination).first {
                throw CommandOutcome(
                    .local,
                    "--exclude '\(given)' matches nothing, so nothing was changed; patterns are "
                        + "relative to the destination, so write '\(meant)'")
            }
        }
        let omissions = keepGoing ? OmissionReport(isJSON: service.isJSON) : nil
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            if showsTotal { group.addTask(operation: download.survey) }
            try await save(download, to: destination, named, omissions)
        }
        let unmatched = isDirectory ? named.reportUnmatched(in: content) : nil
        try omissions?.finish(retryFlag: updating.update ? "--update" : "--resume")
        if let unmatched { throw unmatched }
    }

    private func save(
        _ download: Download, to destination: Destination, _ named: NamedSelection,
        _ omissions: OmissionReport?
    ) async throws {
        let start = ContinuousClock.now
        var deletedCount: Int?
        do {
            if updating.dryRun {
                let plan = try await download.planUpdate(of: destination, updating.settings) {
                    named.absentLines.isEmpty
                }
                try plan.replay { try ChangeLine($0, isCopyNew: false).print(service) }
            } else if updating.update {
                deletedCount = try await download.update(destination, updating.settings) {
                    named.absentLines.isEmpty
                }
                if deletedCount == nil {
                    Console.shared.warn("nothing was deleted, because not every path was saved")
                }
            } else {
                _ = try await download.save(to: destination)
            }
        } catch {
            try download.omissions.replay { try omissions?.add($0) }
            if let path = download.omissions.unreadablePath, BlockFault(error) != nil {
                let outcome = CommandOutcome(error)
                throw CommandOutcome(
                    outcome.code,
                    "cannot read \(path): \(outcome.message ?? ""); ingest-cli health names the failed "
                        + "disks and servers, and --keep-going saves the readable files")
            }
            guard keepGoing, BlockFault(error) != nil else { throw error }
            let cause = CommandOutcome(error).message ?? "\(error)"
            throw CommandOutcome(.partial, "\(content) was not saved: \(cause)")
        }
        try download.omissions.replay { try omissions?.add($0) }
        if updating.dryRun { return }
        try report(
            download.item.cid, download.savedPath(destination), files: download.fileCount,
            symlinks: download.symlinkCount, bytes: download.byteCount, since: start,
            deleted: updating.update ? deletedCount ?? 0 : nil, omissions
        )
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
        let start = ContinuousClock.now
        let byteCount = try await export.save(to: destination, resumes: resume)
        try report(cid, destination.path, files: 1, bytes: byteCount, since: start)
    }

    /// - Parameter files: Includes the symlinks, as scripts expect. A terminal counts files as `add` does.
    private func report(
        _ cid: CID, _ path: RawArgument, files: Int, symlinks: Int = 0, bytes: Int,
        since start: ContinuousClock.Instant, deleted: Int? = nil,
        _ omissions: OmissionReport? = nil
    ) throws {
        struct Saved: Encodable {
            var cid, path: String
            var files, bytes: Int
            var deleted: Int?
        }
        if Console.shared.errorIsTerminal, !service.isJSON {
            return Console.shared.printError(
                "\(deleted == nil ? "saved" : "updated") \(path): "
                    + TransferSummary.size(
                        fileCount: files - symlinks, symlinkCount: symlinks, byteCount: bytes)
                    + " in \(TransferSummary.text(of: .now - start))"
                    + (deleted.map { "; \($0.grouped("path")) deleted" } ?? ""))
        }
        guard service.isJSON else {
            guard let deleted else { return Console.shared.printError("saved \(path)") }
            return Console.shared.printError(
                "updated \(path): \(files.counting("file")) saved, \(deleted.counting("path")) deleted"
            )
        }
        let saved = try JSONBody.encode(
            Saved(cid: "\(cid)", path: "\(path)", files: files, bytes: bytes, deleted: deleted))
        guard let omissions else { return try Console.shared.printLine(saved) }
        try omissions.print(in: saved)
    }
}
