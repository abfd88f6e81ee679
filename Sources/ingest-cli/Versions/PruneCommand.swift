import ArgumentParser
import IngestAPI
import IngestClient

struct PruneCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Remove the older versions of a dataset.",
        discussion: """
            A version stays if any rule keeps it. Without --keep- options, the rules of the \
            dataset's policy apply. Tagged versions, the newest permanent version and the newest \
            one with files always stay, and the paths of one `add` count as one version.

            Until --keep-for has passed, or else the dataset's own, `dataset restore` undoes the \
            removal. --now also deletes the versions that were removed earlier, and needs no rule. \
            Blocks in shards that a remaining version uses stay on disk until compaction.

            Examples:
              ingest-cli prune photos --keep-last 5 --keep-monthly 12 --dry-run
              ingest-cli prune photos --keep-last 5
            """)

    @Argument(help: "Dataset name.")
    var name: String

    @OptionGroup var retention: RetentionFlags

    @Flag(help: "List what would happen to each version, and why.")
    var dryRun = false

    @OptionGroup var removal: RemovalFlags
    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        let rules = retention.queryItems
        if !rules.isEmpty, rules.allSatisfy({ $0.value == "0" }) {
            throw ValidationError(
                "one --keep- count must be at least 1; use `dataset rm` to remove every version")
        }
    }

    func run() async throws {
        let dataset = try DatasetAddress(nonEmpty: name, owner: rootOptions.owner)
        try await service.withClient { try await prune(dataset, $0) }
    }

    private func prune(_ dataset: DatasetAddress, _ client: ServiceClient) async throws {
        let rules = retention.queryItems
        let policy = try await client.catalogEntry(dataset).policy
        if rules.isEmpty, !removal.now, policy.retention == nil {
            throw CommandOutcome(
                .local,
                "'\(name)' has no retention policy; specify --keep-last, --keep-within, "
                    + "--keep-hourly, --keep-daily, --keep-weekly or --keep-monthly")
        }
        let own = policy.keepForSeconds.map(FlagValue.text(ofSeconds:))
        let purge = [QueryItem](nonEmpty: ["purge": removal.now ? "true" : nil])
        let verdicts = try await client.prune(
            dataset, rules: rules + purge, undoWindow: removal.undoWindow(default: own),
            isDryRun: dryRun)
        guard !verdicts.isEmpty else {
            throw CommandOutcome(.refused, "'\(name)' has no version; see ingest-cli dataset ls")
        }
        // Without a rule, there is nothing to say about the versions that stay.
        let hasRules = !rules.isEmpty || policy.retention != nil
        if !hasRules, verdicts.allSatisfy({ $0.kept == true }) {
            Console.notify("'\(name)' has no removed version and no retention policy")
        }
        for verdict in verdicts where hasRules || verdict.kept == false {
            let line = PruneLine(verdict, isDryRun: dryRun)
            try service.report(line, as: line.text)
        }
    }
}
