import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct DraftCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "draft", abstract: "List and discard uncommitted changes.",
        discussion: """
            A draft collects the edits that name it with --draft, from any number of writers, until \
            `commit` makes them a version. It is stored like any data. Only a temporary draft, \
            such as that of a Python transaction, expires.

            Examples:
              ingest-cli draft ls
              ingest-cli diff photos --draft import
              ingest-cli draft discard photos --draft import
            """,
        subcommands: [List.self, Discard.self])

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List drafts.",
            discussion: """
                CHANGES and SIZE may count a path that was written several times more than once.

                Examples:
                  ingest-cli draft ls photos
                """)

        @Argument(help: "Dataset name. Default: all datasets.")
        var name: String?

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let drafts = try await client.drafts(of: name, owner: rootOptions.owner)
                if service.isJSON {
                    for draft in drafts { try Console.shared.printLine(JSONBody.encode(draft)) }
                } else if !drafts.isEmpty {
                    try Self.table(drafts).print()
                }
            }
        }

        static func table(_ drafts: [DraftDocument]) -> TextTable {
            var table = TextTable([
                "DATASET", "DRAFT", "OWNER", "CHANGES", "SIZE", "UPDATED", "HEALTH",
            ])
            table.rightAligned = [3, 4]
            table.terminalLayout = TerminalLayout(
                columns: ["DATASET", "DRAFT", "OWNER", "CHANGES", "SIZE", "HEALTH"],
                extras: ["UPDATED"], elastic: ["DATASET", "DRAFT", "OWNER"])
            for draft in drafts {
                table.add([
                    draft.dataset, draft.name, draft.ownerName ?? draft.owner ?? "-",
                    "\(draft.changes)",
                    ByteCountText.text(Int(clamping: draft.bytes)), "\(draft.updated)",
                    draft.health,
                ])
            }
            return table
        }
    }

    struct Discard: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "discard", abstract: "Delete a draft permanently.",
            discussion: """
                Its changes cannot be restored. Unless the draft is temporary, this requires the same \
                scope as removing a version.

                Examples:
                  ingest-cli draft discard photos --draft import
                """)

        @Argument(help: "Dataset name.")
        var name: String

        @Option(help: "The draft to delete, from `draft ls`. The draft s3 has a bucket's objects.")
        var draft: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let gone = try await client.discardDraft(
                    draft, of: DatasetAddress(name, owner: rootOptions.owner))
                try service.report(
                    gone,
                    as:
                        "discarded draft \(gone.name) of \(gone.dataset) with \(gone.changes.counting("change"))"
                )
            }
        }
    }
}
