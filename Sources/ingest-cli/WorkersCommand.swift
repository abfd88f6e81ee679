import ArgumentParser
import IngestAPI
import IngestClient

struct WorkersCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "workers",
        abstract: "Show the backlog, progress and last error of one server's background jobs.",
        discussion: """
            This command applies to the server at --api. Counts start at zero when its daemon starts.

            Examples:
              ingest-cli workers
            """)

    @OptionGroup(title: "Service options") var service: ServiceOptions

    func run() async throws {
        let workers = try await service.withOnePeer { try await $0.workers() }
        if service.isJSON {
            for worker in workers { try Console.shared.printLine(JSONBody.encode(worker)) }
            return
        }
        var table = TextTable(["WORKER", "STATE", "BACKLOG", "DONE", "ERRORS", "PROGRESS"])
        table.rightAligned = [2, 3, 4]
        table.terminalLayout = TerminalLayout(
            columns: ["WORKER", "STATE", "BACKLOG", "DONE", "ERRORS", "PROGRESS"])
        for worker in workers {
            table.add([
                worker.name, worker.state, "\(worker.backlog)", "\(worker.completed)",
                "\(worker.errors)", worker.progress ?? "-",
            ])
        }
        try table.print()
        for worker in workers {
            guard let error = worker.lastError, let time = worker.lastErrorAt else { continue }
            try Console.shared.printLine(
                TerminalText.escaped("last error of \(worker.name) at \(time): \(error)"))
        }
    }
}
