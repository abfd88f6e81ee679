import ArgumentParser
import FileImport
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

struct LsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List a directory of a dataset.",
        discussion: """
            A terminal shows the size and the name of each entry. Directories end with a slash.

            In a pipe, each line has an entry's CID, the size of its DAG in bytes, and its name. With \
            --recursive, it has the size of a file's content and its path, sorted by path. \
            Directories then end with a slash and have size 0.

            Examples:
              ingest-cli ls photos
              ingest-cli ls photos/2025
              ingest-cli ls -r photos
            """)

    @Argument(
        help: ArgumentHelp("Dataset name or CID, with an optional path.", valueName: "root[/path]"))
    var content: RawArgument

    @Flag(name: .shortAndLong, help: "List the whole tree.")
    var recursive = false

    @Flag(help: "Show CIDs on a terminal too.")
    var cids = false

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    /// Fits `1023.9 MiB`.
    private static let sizeWidth = 10

    func run() async throws {
        try await service.withClient { client in
            let path = try await ContentPath(content, owner: rootOptions.owner, client)
            let isForPeople = Console.shared.outputIsTerminal && !service.isJSON
            guard recursive || isForPeople else { return try await path.list(client, visit: print) }
            try await Download(path, client, ProgressMeter(), notify: Console.notify)
                .listTree(name: path.lastName, recursive: recursive, isForPeople ? show : print)
        }
    }

    /// The columns have fixed widths, so that a large tree is not held in memory.
    private func show(_ entry: TreeEntry) throws {
        let size =
            switch entry.kind {
            case .file: ByteCountText.text(entry.byteCount)
            case .directory: "-"
            case .symlink: "symlink"
            case .unknown: "unreadable"
            }
        let blanks = String(repeating: " ", count: max(0, Self.sizeWidth - size.count))
        let start = (cids ? "\(entry.cid) " : "") + blanks + size + "  "
        let end = entry.kind == .directory ? "/" : ""
        try Console.shared.printLine(
            Array(start.utf8) + RawPath(names: entry.path).bytes + end.utf8)
    }

    private func print(_ entry: TreeEntry) throws {
        struct Document: Encodable {
            var path, type, cid: String
            var size: Int
        }
        let path = RawPath(names: entry.path)
        guard service.isJSON else {
            let end = entry.kind == .directory ? "/" : ""
            return try Console.shared.printLine(
                Array("\(entry.cid) \(entry.byteCount) ".utf8) + path.bytes + end.utf8)
        }
        let document = Document(
            path: "\(path)", type: "\(entry.kind)", cid: "\(entry.cid)", size: entry.byteCount)
        try Console.shared.printLine(JSONBody.encode(document))
    }

    private func print(_ name: [UInt8], _ cid: CID, _ byteCount: UInt64) throws {
        var line: [UInt8] = []
        if service.isJSON {
            AddedOutput.appendLine(name: name, cid: cid, size: byteCount, to: &line)
        } else {
            line =
                Array("\(cid) \(byteCount) ".utf8) + Console.shared.shown(name)
                + [UInt8(ascii: "\n")]
        }
        try Console.shared.printLines(line)
    }
}
