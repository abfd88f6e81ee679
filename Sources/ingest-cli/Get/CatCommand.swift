import ArgumentParser
import FileImport
import IngestClient

struct CatCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cat",
        abstract: "Write files to standard output, verifying every block.",
        discussion: """
            On a terminal, control characters are escaped. Pipes and files receive the exact bytes.

            Examples:
              ingest-cli cat photos/index.csv
              ingest-cli cat logs | tar -x
            """)

    @Argument(
        help: ArgumentHelp("Dataset name or CID, with an optional path.", valueName: "root[/path]"))
    var contents: [RawArgument]

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        try await service.withClient { client in
            for content in contents {
                let path = try await ContentPath(content, owner: rootOptions.owner, client)
                try await Download(path, client, ProgressMeter(), notify: Console.notify).print()
            }
        }
    }
}
