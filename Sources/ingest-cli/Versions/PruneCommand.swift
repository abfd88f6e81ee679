import ArgumentParser
import IngestAPI
import IngestClient

struct PruneCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove the older versions of a dataset.",
        discussion: """
            Until --keep-for has passed, `pin restore` undoes a removal. Roots that were also added \
            under another name or token are skipped. Blocks in shards that a remaining version \
            uses stay on disk until compaction.

            Examples:
              ingest-cli prune photos --keep-last 5 --dry-run
              ingest-cli prune photos --keep-last 5
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @Option(
        help: ArgumentHelp("Number of newest versions to keep, at least 1.", valueName: "count"))
    var keepLast: Int

    @Flag(help: "List the versions that would be removed.")
    var dryRun = false

    @Option(help: "How long to keep the shards, e.g. 30m or 7d.")
    var keepFor = "24h"

    @Flag(help: "Delete the shards immediately.")
    var now = false

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        guard keepLast >= 1 else {
            throw ValidationError(
                "--keep-last must be at least 1; use `pin rm` to remove the last version")
        }
    }

    func run() async throws {
        _ = try FlagValue.duration(keepFor, flag: "--keep-for")
        try await service.withClient { client in
            let versions = try await client.versions(of: name, owner: rootOptions.owner)
            let (kept, older) = (versions.prefix(keepLast), versions.dropFirst(keepLast))
            if !older.isEmpty, kept.allSatisfy({ $0.health == "unavailable" }) {
                throw CommandOutcome(
                    .refused,
                    "every version that would remain is unavailable, so nothing was removed; "
                        + "check ingest-cli health, or remove versions with pin rm")
            }
            for version in kept { try report("kept", version) }
            for version in older { try await remove(version, client) }
        }
    }

    private func remove(_ version: DatasetDocument, _ client: ServiceClient) async throws {
        guard version.isPrunable else {
            return try report("skipped", version, ": it was also added under another name or token")
        }
        if dryRun { return try report("would-remove", version) }
        let pin = try await client.removePin(
            version.root, owner: nil, keepingFor: now ? nil : keepFor)
        let undo = pin.expireAt.map { "; `pin restore` can undo this until \($0)" }
        try report("removed", version, now ? "" : undo ?? "")
    }

    private func report(_ action: String, _ version: DatasetDocument, _ note: String = "") throws {
        try service.report(
            ["action": action, "root": version.root, "created": "\(version.created)"],
            as: "\(action.replacing("-", with: " ")) \(version.root) (\(version.created))\(note)")
    }
}
