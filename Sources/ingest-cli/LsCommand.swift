import ArgumentParser
import Importer
import IngestAPI
import IngestClient
import Multiformats

struct LsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List a directory of a dataset.",
        discussion: """
            Each line shows an entry's CID, the size of its DAG in bytes, and its name.

            Examples:
              ingest-cli ls photos
              ingest-cli ls photos/2025
            """)

    @Argument(
        help: ArgumentHelp("CID or dataset name, with an optional path.", valueName: "root[/path]"))
    var content: RawArgument

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await service.withClient { client in
            let path = try await ContentPath(content, owner: rootOptions.owner, client)
            var blocks = BlockPrefetch(client, in: path.root)
            do {
                try await list(path, &blocks)
            } catch {
                blocks.cancel()
                throw error
            }
        }
    }

    private func list(_ path: ContentPath, _ blocks: inout BlockPrefetch) async throws {
        let terminal = try await path.terminal { try await blocks.block($0, soon: []) }
        let block = try await blocks.block(terminal, soon: [])
        let node = try block.withUnsafeBytes { try UnixFSNode(cid: terminal, block: $0) }
        guard node.isDirectory else {
            let byteCount = node.links.reduce(UInt64(block.count)) { $0 &+ $1.tsize }
            return try print(path.names.last ?? [], terminal, byteCount)
        }
        var walk = DirectoryWalk(root: terminal)
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                let soon = walk.lookahead(BlockPrefetch.windowCount)
                let bytes = cid == terminal ? block : try await blocks.block(cid, soon: soon)
                try bytes.withUnsafeBytes { try walk.supply($0, for: cid) }
            case .entry(let entry):
                try print(entry.name, entry.cid, entry.tsize)
            case .done:
                return
            }
        }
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
