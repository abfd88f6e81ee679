import ArgumentParser
import IngestAPI
import IngestClient

extension PeersCommand {
    /// The peers that a command applies to together.
    struct Selection: ParsableArguments {
        @Argument(
            help: ArgumentHelp(
                "Server name, ID, or at least the last 8 characters of the ID.", valueName: "peer"))
        var peers: [String] = []

        @Option(
            name: .customLong("host"),
            help: ArgumentHelp(
                "Select all servers with this peer.host. Repeatable.", valueName: "host"))
        var hosts: [String] = []

        @OptionGroup(title: "Service options") var service: ServiceOptions

        /// The selection as the user wrote it.
        var label: String { (peers + hosts.map { "host \($0)" }).joined(separator: " with ") }

        func validate() throws {
            if peers.isEmpty, hosts.isEmpty {
                throw ValidationError("name at least one server, or pass --host")
            }
        }

        /// The IDs of the selected peers, ascending.
        func ids(through client: ServiceClient) async throws -> [String] {
            var ids: Set<String> = []
            for peer in peers { ids.insert(try await client.peerID(peer)) }
            for host in hosts {
                let found = try await client.peers().filter { $0.storage?.host == host }
                guard !found.isEmpty else {
                    throw CommandOutcome(
                        .local,
                        "no server has the peer.host '\(host)'; ingest-cli peers lists the hosts")
                }
                ids.formUnion(found.map(\.id))
            }
            return ids.sorted()
        }
    }
}
