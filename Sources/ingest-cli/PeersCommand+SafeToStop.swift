import ArgumentParser
import IngestAPI
import IngestClient

extension PeersCommand {
    struct SafeToStop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "safe-to-stop",
            abstract: "Check whether servers can be stopped safely.",
            discussion: """
                Exits with 3 if stopping them together would lose quorum, interrupt an upload, make a \
                root or a draft unreadable, or leave too few servers for new uploads with the default \
                redundancy or that of a dataset.

                Examples:
                  ingest-cli peers safe-to-stop peer1 && systemctl stop ingestd
                  ingest-cli peers safe-to-stop --host rack1-a
                """)

        private static let listLimit = 100

        @OptionGroup var selection: Selection

        func run() async throws {
            let found = try await selection.service.withClient { client in
                try await client.safeToStop(selection.ids(through: client))
            }
            if selection.service.isJSON {
                try Console.shared.printLine(JSONBody.encode(found))
            } else {
                for line in Self.lines(of: found) { try Console.shared.printLine(line) }
            }
            guard found.isSafe else {
                throw CommandOutcome(.partial, "\(selection.label) is not safe to stop")
            }
        }

        private static func lines(of found: IngestAPI.SafeToStop) -> [String] {
            var lines = [
                found.keepsQuorum
                    ? "enough voters remain" : "too few voters would remain: writes would fail",
                "uploads in progress: \(found.openUploads)",
                "roots that would be unreadable: \(found.unreadableRoots.count)",
            ]
            lines += found.unreadableRoots.prefix(listLimit).map {
                "  \(NamedRoot(cid: $0, name: found.rootNames?[$0] ?? ""))"
            }
            lines += (found.unreadableDrafts ?? []).prefix(listLimit).map {
                "draft that would be unreadable: \($0)"
            }
            for refused in found.refusedUploads ?? [] {
                let kind = refused.isDefault ? " (the default)" : ""
                lines.append("new uploads that would be refused: \(refused.redundancy)\(kind)")
                lines += refused.datasets.prefix(listLimit).map { "  dataset \($0)" }
            }
            return lines
        }
    }
}
