import ArgumentParser
import IngestAPI
import IngestClient

struct DatasetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dataset", abstract: "List, configure, tag, remove and restore datasets.",
        discussion: """
            A dataset is an owner's named sequence of numbered versions, and `add --name` creates \
            it. NAME@7, NAME@TAG and NAME@latest select a version wherever a root is accepted.

            Examples:
              ingest-cli dataset ls
              ingest-cli dataset tag photos@7 paper
              ingest-cli dataset set photos --keep-last 3 --keep-monthly 12
            """,
        subcommands: [
            List.self, Show.self, Configure.self, Rename.self, Remove.self, Restore.self,
            Rollback.self, Tag.self, Untag.self, Lock.self, Transfer.self,
        ])

    struct Configure: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Change the policy of a dataset.",
            discussion: """
                Redundancy, allocations and metadata apply to all versions, and new versions \
                inherit them. Omitted options keep their values. With retention rules, the daemon \
                prunes the dataset itself; a count of 0 turns one rule off. Changing them requires \
                the manage or admin scope.

                Examples:
                  ingest-cli dataset set photos --erasure 4+2
                  ingest-cli dataset set photos --copies auto
                  ingest-cli dataset set photos --keep-last 3 --keep-monthly 12
                """)

        @Argument(help: "Dataset name.")
        var name: String

        @OptionGroup var policy: PolicyFlags

        @Option(help: "Size limit for the blocks of one new shard, e.g. 500MiB.")
        var shardSize: String?

        @OptionGroup var compression: CompressionFlag

        @OptionGroup var retention: RetentionFlags

        @Flag(help: "Remove all retention rules, so that every version is kept.")
        var noRetention = false

        @Option(
            help: ArgumentHelp(
                "How long a pruned version can be restored and holds its space, e.g. 1h; default "
                    + "for 24h. Requires manage.",
                valueName: "duration"))
        var keepFor: String?

        @Option(
            help: ArgumentHelp(
                "Commit the S3 draft after this long without a write, e.g. 10m, and under steady "
                    + "writes within six such periods; off to stop.",
                valueName: "duration"))
        var autoCommit: String?

        @Option(
            help: ArgumentHelp(
                "Lock each new version for this long, e.g. 30d; off to stop. Requires manage.",
                valueName: "duration"))
        var lockFor: String?

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            if noRetention, let rule = retention.queryItems.first {
                throw ValidationError("--no-retention and --\(rule.name) cannot be combined.")
            }
            guard try !changes().isEmpty else {
                throw ValidationError("Specify at least one option to change, e.g. --copies 2.")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                let entry = try await client.updateDataset(
                    DatasetAddress(name, owner: rootOptions.owner), changes: try changes())
                try Show.print(entry, asJSON: service.isJSON)
            }
        }

        func changes() throws -> [QueryItem] {
            let shardByteCount = try shardSize.map {
                try FlagValue.shardSize($0, allowsZero: false)
            }
            let own = [QueryItem](nonEmpty: [
                "shard-size": shardByteCount?.description, "retention": noRetention ? "off" : nil,
                "auto-commit": autoCommit, "lock-for": lockFor, "keep-for": keepFor,
            ])
            return try policy.queryItems() + retention.queryItems + compression.queryItems + own
        }
    }

    struct Rename: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rename", abstract: "Rename a dataset with all of its versions.",
            discussion: """
                Examples:
                  ingest-cli dataset rename photos pictures
                """)

        @Argument(help: "Dataset name.")
        var name: String

        @Argument(help: "New name.")
        var newName: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let entry = try await client.renameDataset(
                    DatasetAddress(name, owner: rootOptions.owner), to: newName)
                try service.report(entry, as: "renamed \(name) to \(entry.name)")
                if entry.versions > 0 {
                    await NameWarning.show(for: entry.name, owner: rootOptions.owner, client)
                }
            }
        }
    }

    struct Transfer: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "transfer", abstract: "Give a dataset to another owner.",
            discussion: """
                Requires the admin scope. The versions then count against the new owner's quota.

                Examples:
                  ingest-cli dataset transfer photos archive-team
                """)

        @Argument(help: "Dataset name.")
        var name: String

        @Argument(help: "Name or ID of the new owner.")
        var newOwner: String

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let entry = try await client.transferDataset(
                    DatasetAddress(name, owner: rootOptions.owner), to: newOwner)
                try service.report(
                    entry, as: "transferred \(entry.name) to \(entry.ownerName ?? newOwner)")
            }
        }
    }
}
