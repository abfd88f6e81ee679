import ArgumentParser
import IngestAPI
import IngestClient

extension PeersCommand {
    struct Connections: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "connections", abstract: "Show which servers reach each other.",
            discussion: """
                Every server probes the peer port of the others. Works without quorum. Exits with 3 if a \
                probe fails.

                Examples:
                  ingest-cli peers connections
                  ingest-cli peers connections --dot | dot -Tsvg > connections.svg
                """)

        @Flag(help: "Print a Graphviz graph.")
        var dot = false

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            if dot, service.isJSON {
                throw ValidationError("--dot cannot be combined with --enc json.")
            }
        }

        func run() async throws {
            let connections = try await service.withClient { try await $0.connections() }
            if service.isJSON {
                try Console.shared.printLine(JSONBody.encode(connections))
            } else {
                let view = ConnectionView(connections)
                let lines = dot ? view.graphLines : view.lines(width: TextTable.terminalColumnCount)
                try lines.forEach(Console.shared.printLine)
            }
            guard connections.connected else { throw CommandOutcome(.partial, nil) }
        }
    }
}
