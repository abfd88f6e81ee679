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
            are added to it. Existing files are never overwritten.

            Examples:
              ingest-cli get photos -o restored
              ingest-cli get photos/2025/cover.jpg
              ingest-cli get --resume --keep-going photos -o restored
              ingest-cli get --format car photos -o photos.car
            """)

    @Argument(
        help: ArgumentHelp("CID or dataset name, with an optional path.", valueName: "root[/path]"))
    var content: RawArgument

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "Destination path; - for standard output. Default: the argument's last component, "
                + "plus .car for a CAR."),
        completion: .file())
    var output: RawArgument?

    @Option(help: "Save files and directories (unixfs) or one CAR file (car).")
    var format = AddCommand.Format.unixfs

    @Flag(
        help: ArgumentHelp(
            "Keep partial output after a failure, and continue earlier partial output. Data on "
                + "disk is verified instead of downloaded again."))
    var resume = false

    @Flag(help: "Save all readable files, list the others and exit with code 3.")
    var keepGoing = false

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    private var writesToStandardOutput: Bool { output?.isStandardStream == true }

    func validate() throws {
        if writesToStandardOutput, resume || keepGoing {
            throw ValidationError("--resume and --keep-going need a destination path, not -o -")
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
            let meter = ProgressMeter()
            try await ProgressBar(isWanted: progress).showing(meter, totalByteCount: nil) {
                switch format {
                case .unixfs: try await getFiles(path, client, meter)
                case .car: try await getArchive(path, client, meter)
                }
            }
        }
    }

    private func getFiles(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter
    ) async throws {
        var (listed, unreadableCount) = ([UnreadablePath](), 0)
        let list = { (entry: UnreadablePath) throws in
            unreadableCount += 1
            if service.isJSON { return listed.append(entry) }
            try Console.shared.printLine("\(entry.reason) \(entry.path)")
        }
        let download = try await Download(
            path, client, meter, resumes: resume, onUnreadable: keepGoing ? list : nil)
        if writesToStandardOutput { return try await download.print() }
        do {
            let saved = try await download.save(to: output, defaultName: path.lastName)
            try report(
                download.cid, saved, files: download.restorer.fileCount,
                bytes: download.restorer.byteCount, unreadable: keepGoing ? listed : nil)
        } catch  where keepGoing && BlockFault(error) != nil {
            let cause = CommandOutcome(error).message ?? "\(error)"
            throw CommandOutcome(.partial, "\(content) was not saved: \(cause)")
        }
        guard unreadableCount > 0 else { return }
        throw CommandOutcome(
            .partial,
            "\(unreadableCount.counting("path")) could not be read; once the data is available, "
                + "run the command with --resume to add the rest")
    }

    private func getArchive(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter
    ) async throws {
        let cid = try await path.terminal { try await client.loadVerifiedBlock($0, in: path.root) }
        let export = ArchiveExport(root: cid, dataset: path.root, client: client, meter: meter)
        if writesToStandardOutput {
            return try await export.stream { try Console.shared.print($0) }
        }
        let destination = try Destination(output, defaultName: path.lastName + Array(".car".utf8))
        let byteCount = try await export.save(to: destination, resumes: resume)
        try report(cid, destination.path, files: 1, bytes: byteCount)
    }

    private func report(
        _ cid: CID, _ path: RawArgument, files: Int, bytes: Int, unreadable: [UnreadablePath]? = nil
    ) throws {
        struct Saved: Encodable {
            var cid, path: String
            var files, bytes: Int
            var unreadable: [UnreadablePath]?
        }
        guard service.isJSON else { return Console.shared.printError("saved \(path)") }
        let saved = Saved(
            cid: "\(cid)", path: "\(path)", files: files, bytes: bytes, unreadable: unreadable)
        try Console.shared.printLine(JSONBody.encode(saved))
    }
}
