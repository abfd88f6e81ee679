import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct ImportsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "imports", abstract: "List, follow and cancel imports.",
        discussion: """
            Examples:
              ingest-cli imports
              ingest-cli imports watch 3f9c0a51d27be648
              ingest-cli imports cancel 3f9c0a51d27be648
            """,
        subcommands: [List.self, Watch.self, Cancel.self], defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List running and recent imports, oldest first.")

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let jobs = try await service.withClient { try await $0.importJobs() }
            if service.isJSON {
                for job in jobs { try Console.shared.printLine(JSONBody.encode(job)) }
                return
            }
            var table = TextTable([
                "IMPORT", "SOURCE", "DESTINATION", "STATE", "FETCHED", "FAILED", "KEPT", "ERROR",
                "ACTIVITY",
            ])
            table.rightAligned = [5, 6]
            table.terminalLayout = TerminalLayout(
                columns: ["IMPORT", "DESTINATION", "STATE", "FAILED", "ACTIVITY"],
                extras: ["FETCHED", "ERROR", "SOURCE", "KEPT"], elastic: ["DESTINATION"],
                kept: ["SOURCE", "ERROR"])
            for job in jobs {
                table.add([
                    job.id, job.source,
                    job.dataset + ([".", "/"].contains(job.path) ? "" : "/\(job.path)"),
                    job.state.rawValue, ImportOutputFlags.progressText(of: job), "\(job.failed)",
                    job.keptBytes.map(ByteCountText.text) ?? "-", job.error ?? "",
                    ImportOutputFlags.activityText(of: job) ?? "",
                ])
            }
            try table.print()
        }
    }

    struct Watch: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "watch",
            abstract: "Wait for an import, with the output and exit code of `import`.")

        @Argument(help: "Import ID.")
        var id: String

        @OptionGroup var output: ImportOutputFlags
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { try await output.follow($0.importJob(id), $0, service) }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Stop an import, and delete what it has fetched but not committed.")

        @Argument(help: "Import ID.")
        var id: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let job = try await service.withClient { try await $0.cancelImport(id) }
            guard job.state != .done else {
                throw CommandOutcome(
                    .refused,
                    "import \(job.id) has already completed with \(job.dataset)@\(job.version ?? 0)"
                )
            }
            try service.report(
                job,
                as: job.state == .cancelled
                    ? "cancelled import \(job.id)" : "import \(job.id) keeps no data now")
        }
    }
}
