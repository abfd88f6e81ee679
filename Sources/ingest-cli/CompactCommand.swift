import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct CompactCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "compact",
        abstract: "Reclaim the space of blocks that no version uses.",
        discussion: """
            Versions share shards, so a removed version leaves unused blocks in the shards of the \
            others. Shards that are less than half used are rewritten in the background; this \
            command rewrites them now. Blocks of removed pins stay until their undo window expires.

            The compaction continues on the server at --api if this command is interrupted. Exits \
            with code 3 if some shards could not be processed.

            Examples:
              ingest-cli compact --dry-run
              ingest-cli compact --all
            """)

    @Flag(help: "Rewrite every shard that has an unused block.")
    var all = false

    @Flag(help: "Report what would be reclaimed without changing anything.")
    var dryRun = false

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let parameters = CompactionParameters(purgesAll: all, isDryRun: dryRun)
        let report = try await service.withOnePeer { client in
            var report = try await client.startCompaction(parameters)
            var interval = Duration.milliseconds(20)
            while report.running {
                try await Task.sleep(for: interval)
                interval = min(interval * 2, .seconds(1))
                report = try await client.compaction()
            }
            return report
        }
        try Console.shared.printLine(
            service.isJSON ? JSONBody.encode(report) : Array(Self.text(report).utf8))
        if let error = report.error {
            throw CommandOutcome(.partial, "compaction is incomplete: \(error)")
        }
        guard report.postponedShards > 0 else { return }
        throw CommandOutcome(
            .partial,
            "shards skipped because an open upload or a draft uses them, a version needs repair, "
                + "or a changed policy needs more space than is free: "
                + "\(report.postponedShards); check ingest-cli uploads, draft ls and health")
    }

    private static func text(_ report: CompactionReport) -> String {
        guard report.shards > 0 else {
            let isComplete = report.error == nil && report.postponedShards == 0
            return isComplete ? "nothing to compact" : "no shard was compacted"
        }
        let shards = report.shards == 1 ? "1 shard" : "\(report.shards) shards"
        return "\(report.dryRun ? "would compact" : "compacted") \(shards): "
            + "\(ByteCountText.text(report.reclaimedBytes)) reclaimed and "
            + "\(ByteCountText.text(report.copiedBytes)) copied per replica"
    }
}
