import ArgumentParser
import IngestAPI

struct IngestCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ingest-cli",
        abstract: "Upload, download and manage datasets in an ingestd service.",
        discussion: """
            Exit codes: 0 success, 1 local or network failure, 2 rejected by the service, 3 incomplete \
            or unhealthy, 4 verification failed, 5 no space, 6 source changed, 130 interrupted.

            A root is a dataset name for its newest version, NAME@7, NAME@TAG, NAME@latest or a CID. \
            Sizes are written like 500MiB or 1.5TB, and durations like 90s, 1h30m or 7d. \
            Connections to an https:// service honour HTTPS_PROXY and NO_PROXY.

            Examples:
              ingest-cli add --name photos ./photos
              ingest-cli put cover.jpg photos/2025/
              ingest-cli shards photos
              ingest-cli get photos -o restored
            """,
        version: Version.text,
        groupedSubcommands: [
            CommandGroup(
                name: "Upload and edit",
                subcommands: [
                    AddCommand.self, PutCommand.self, RemoveCommand.self, MoveCommand.self,
                    CopyCommand.self, CommitCommand.self, DraftCommand.self, UploadsCommand.self,
                    ImportCommand.self, ImportsCommand.self,
                ]),
            CommandGroup(
                name: "Read",
                subcommands: [
                    GetCommand.self, CatCommand.self, LsCommand.self, VerifyCommand.self,
                    ReceiptCommand.self, S3Command.self,
                ]),
            CommandGroup(
                name: "Dataset",
                subcommands: [
                    DatasetCommand.self, VersionsCommand.self, DiffCommand.self, PruneCommand.self,
                    UsageCommand.self,
                    PinCommand.self, MirrorCommand.self,
                ]),
            CommandGroup(
                name: "Cluster",
                subcommands: [
                    StatusCommand.self, HealthCommand.self, PeersCommand.self, DisksCommand.self,
                    CapacityCommand.self, ShardsCommand.self,
                    TokensCommand.self, AuditCommand.self, WorkersCommand.self,
                ]),
            CommandGroup(
                name: "Maintenance",
                subcommands: [
                    ScrubCommand.self, CompactCommand.self, RebalanceCommand.self,
                    ReadOnlyCommand.self, RecoveryCommand.self, DoctorCommand.self,
                    VersionCommand.self,
                    CompletionCommand.self,
                ]),
        ])

    @OptionGroup var service: ServiceOptions
}
