import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health", abstract: "Report cluster issues and how to fix them.",
        discussion: """
            Works without quorum. Exits with 3 unless the cluster is healthy. For a token that is \
            restricted to datasets, it covers only those datasets and uploads.

            Examples:
              ingest-cli health
            """,
        subcommands: [Alerts.self, Metrics.self, Graph.self], defaultSubcommand: Alerts.self)

    struct Alerts: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "alerts",
            abstract:
                "List causes with their effects and the next step. Exit with 3 if there are any.",
            discussion: """
                Examples:
                  ingest-cli health alerts --enc json
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let report = try await service.withClient { try await $0.healthReport() }
            for issue in report.issues where service.isJSON {
                try service.report(
                    [
                        "alert": issue.message, "remedy": issue.remedy, "code": issue.code,
                        "severity": issue.severity,
                    ], as: issue.line)
            }
            if !service.isJSON { try HealthText(report).lines.forEach(Console.shared.printLine) }
            try Console.shared.flush()
            report.printNotes()
            guard report.issues.isEmpty else { throw CommandOutcome(.partial, nil) }
            if !service.isJSON { try Console.shared.printLine(report.allClear) }
        }
    }

    struct Metrics: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "metrics", abstract: "Print the server's Prometheus metrics.",
            discussion: """
                Examples:
                  ingest-cli health metrics | grep ingestd_health
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try Console.shared.print(try await service.withOnePeer { try await $0.metrics() })
        }
    }

    struct Graph: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "graph",
            abstract: "Print shard placement as a Graphviz graph.",
            discussion: """
                Examples:
                  ingest-cli health graph | dot -Tsvg > placement.svg
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let (peers, tables) = try await service.withClient { client in
                let peers = try await client.peers()
                let tables = try await client.shardTables()
                return (peers, tables)
            }
            try PlacementGraph.lines(peers, tables).forEach(Console.shared.printLine)
        }
    }
}

extension HealthReport {
    var headline: String {
        let subject = isRestricted == true ? "health for this token" : "cluster health"
        return "\(subject): \(health) (cluster version \(clusterVersion))"
    }

    /// For a report without issues.
    var allClear: String {
        "nothing is wrong" + (isRestricted == true ? " with this token's datasets or uploads" : "")
    }

    /// Notes go to stderr because scripts treat the output on stdout as a problem.
    func printNotes() {
        for line in notes.flatMap({ HealthText.wrapped($0, after: "note: ") }) {
            Console.shared.printError(line)
        }
        if let repair { Console.shared.printError(repair.line) }
    }
}

extension RepairDocument {
    var line: String {
        let work = "repair: \(files.counting("file")) (\(ByteCountText.text(bytes))) to write"
        guard let bytesPerSecond, let remainingSeconds else { return work + ", no recent progress" }
        return work + " at \(ByteCountText.text(bytesPerSecond))/s, about "
            + "\(ProgressText.clock(remainingSeconds)) left"
    }
}

extension HealthReport.Issue {
    var line: String { "\(severity): \(message); \(remedy)" }
}

extension ServiceClient {
    /// Warns if a drain of this peer, or of one of its disks, cannot finish.
    func warnOfStalledDrain(on peer: String) async throws {
        for issue in try await healthReport().issues
        where issue.code == "drain_stalled" && issue.peers.contains(peer) {
            Console.shared.warn("\(issue.message); \(issue.remedy)")
        }
    }
}
