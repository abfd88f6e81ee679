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
            removed. If the destination is an existing directory, entries are added to it. Existing \
            files are never overwritten.

            Examples:
              ingest-cli get photos -o restored
              ingest-cli get photos/2025/cover.jpg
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

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    private var writesToStandardOutput: Bool { output?.isStandardStream == true }

    func validate() throws {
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
        let download = try await Download(path, client, meter)
        if writesToStandardOutput { return try await download.print() }
        let saved = try await download.save(to: output, defaultName: path.lastName)
        let restorer = download.restorer
        try report(download.cid, saved, files: restorer.fileCount, bytes: restorer.byteCount)
    }

    private func getArchive(
        _ path: ContentPath, _ client: ServiceClient, _ meter: ProgressMeter
    ) async throws {
        let cid = try await path.terminal { try await client.loadVerifiedBlock($0) }
        let export = ArchiveExport(root: cid, client: client, meter: meter)
        if writesToStandardOutput {
            return try await export.stream { try Console.shared.print($0) }
        }
        let destination = try Destination(output, defaultName: path.lastName + Array(".car".utf8))
        let byteCount = try await export.save(to: destination)
        try report(cid, destination.path, files: 1, bytes: byteCount)
    }

    private func report(_ cid: CID, _ path: RawArgument, files: Int, bytes: Int) throws {
        struct Saved: Encodable {
            var cid, path: String
            var files, bytes: Int
        }
        guard service.isJSON else { return Console.shared.printError("saved \(path)") }
        let saved = Saved(cid: "\(cid)", path: "\(path)", files: files, bytes: bytes)
        try Console.shared.printLine(JSONBody.encode(saved))
    }
}
