import ArgumentParser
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
        help: ArgumentHelp("Dataset name or CID, with an optional path.", valueName: "root[/path]"))
    var content: RawArgument

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await service.withClient { client in
            let path = try await ContentPath(content, owner: rootOptions.owner, client)
            try await path.list(client, visit: print)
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
