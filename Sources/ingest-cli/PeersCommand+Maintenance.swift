import ArgumentParser
import IngestAPI
import IngestClient

extension PeersCommand {
    struct Maintenance: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "maintenance",
            abstract: "Postpone repair while servers are down for a planned reason.",
            discussion: """
                Until the maintenance ends, the files of these servers are not rebuilt elsewhere and \
                their votes are not replaced. Repeat the command to change the duration.

                Examples:
                  ingest-cli peers maintenance peer3 --for 1h
                  ingest-cli peers maintenance --host rack1-a --end
                """)

        private struct Report: Encodable {
            let peers: [String]
            let until: WallTime?
        }

        @OptionGroup var selection: Selection

        @Option(name: .customLong("for"), help: "How long the maintenance lasts, at most 24h.")
        var duration: String?

        @Flag(help: "End the maintenance now.")
        var end = false

        func validate() throws {
            guard end == (duration == nil) else {
                throw ValidationError("pass either --for DURATION or --end")
            }
        }

        func run() async throws {
            _ = try duration.map { try FlagValue.duration($0, flag: "--for", allowsZero: false) }
            try await selection.service.withClient { client in
                let ids = try await selection.ids(through: client)
                var until: WallTime?
                if let duration {
                    until = try await client.beginMaintenance(ids, for: duration).until
                } else {
                    try await client.endMaintenance(ids)
                }
                let state = until.map { "in maintenance until \($0)" } ?? "no longer in maintenance"
                try selection.service.report(
                    Report(peers: ids, until: until), as: "\(selection.label) is \(state)")
            }
        }
    }
}
