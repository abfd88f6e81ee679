import ArgumentParser
import IngestClient

struct CommitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "commit", abstract: "Make one version of the changes in a draft.",
        discussion: """
            The version appears atomically, and no content is moved. A concurrent write is either \
            in that version or stays in the draft.

            Examples:
              ingest-cli commit photos -m 'Import 2026'
              ingest-cli commit -Q --draft import photos
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @Option(help: "The draft to commit. Default: the dataset's only draft.")
    var draft: String?

    @OptionGroup var flags: RequestFlags
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let request = try flags.request(draft: draft)
        try await service.withDatasetClient { client in
            try flags.edit.print(await request.commit(name, client), isCommit: true, service)
        }
    }
}
