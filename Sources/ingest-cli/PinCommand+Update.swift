import ArgumentParser
import IngestAPI

extension PinCommand {
    struct Update: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "update",
            abstract: "Change the options of a pin without uploading it again.",
            discussion: """
                Omitted options keep their values. Replicas are added, moved or deleted in the \
                background.

                An admin can change everything. The owner can change everything except shorten the \
                lifetime, until another token adds the same root. Anyone else can only add replicas \
                or extend the lifetime.

                Examples:
                  ingest-cli pin update photos --rmin 2 --rmax 2
                  ingest-cli pin update photos --erasure 4+2
                  ingest-cli pin update photos --name archive --no-expiry
                """)

        @Argument(help: "Root CID or pin name.")
        var root: String

        @Option(name: .shortAndLong, help: "New name; an empty one removes the name.")
        var name: String?

        @Option(
            name: [.customLong("rmin"), .customLong("replication-min")], parsing: .unconditional,
            help: "Minimum number of replicas; -1 for one on every peer.")
        var replicationMin: Int?

        @Option(
            name: [.customLong("rmax"), .customLong("replication-max")], parsing: .unconditional,
            help: "Target number of replicas; -1 for one on every peer.")
        var replicationMax: Int?

        @Option(
            help: ArgumentHelp(
                "Convert to K data and M parity fragments, e.g. 4+2. --rmin and --rmax convert "
                    + "back to replicas.", valueName: "K+M"))
        var erasure: String?

        @Option(help: "Comma-separated IDs of the only peers that may hold replicas.")
        var allocations: String?

        @Flag(help: "Allow replicas on all peers.")
        var noAllocations = false

        @Option(help: "Expire the pin after this duration from now, e.g. 7d.")
        var expireIn: String?

        @Option(help: "Expire the pin at this time, e.g. 2030-01-31T12:00:00Z.")
        var expireAt: String?

        @Flag(help: "Make the pin permanent.")
        var noExpiry = false

        @Option(
            help: ArgumentHelp("Set a metadata entry; may be repeated.", valueName: "key=value"))
        var metadata: [String] = []

        @Option(help: ArgumentHelp("Remove a metadata entry; may be repeated.", valueName: "key"))
        var unsetMetadata: [String] = []

        @OptionGroup var rootOptions: RootOptions
        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            guard replicationMin != 0, replicationMax != 0 else {
                throw ValidationError(
                    "A pin needs at least one replica; use `pin rm` to remove it.")
            }
            guard try !changes().isEmpty else {
                throw ValidationError("Specify at least one option to change, e.g. --rmin 2.")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                let pin = try await client.updatePin(
                    root, owner: rootOptions.owner, changes: try changes())
                try PinCommand.show(pin, asJSON: service.isJSON)
            }
        }

        private func changes() throws -> [QueryItem] {
            let values: [(String, String?)] = [
                ("name", name), ("erasure", erasure), ("user-allocations", allocations),
                ("replication-min", replicationMin?.description),
                ("replication-max", replicationMax?.description),
                ("expire-in", expireIn), ("expire-at", expireAt),
            ]
            var items = values.filter { $0.1?.isEmpty == false }.map {
                QueryItem(name: $0.0, value: $0.1)
            }
            for entry in metadata {
                let parts = entry.split(
                    separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                guard parts.count == 2, !parts[0].isEmpty else {
                    throw ValidationError("--metadata '\(entry)' must have the form key=value.")
                }
                items.append(QueryItem(name: "meta-\(parts[0])", value: String(parts[1])))
            }
            var unset = unsetMetadata.map { "meta-\($0)" }
            if name == "" { unset.append("name") }
            if noAllocations || allocations == "" { unset.append("user-allocations") }
            if noExpiry { unset.append("expiry") }
            return items + unset.map { QueryItem(name: "unset", value: $0) }
        }
    }
}
