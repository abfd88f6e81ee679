import ArgumentParser
import IngestAPI
import IngestClient
import Multiformats

struct PeersCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "peers",
        abstract: "List, check, drain and remove servers.",
        discussion: """
            Examples:
              ingest-cli peers
              ingest-cli peers connections
              ingest-cli peers drain peer3
            """,
        subcommands: [
            List.self, Remove.self, Drain.self, Undrain.self, SafeToStop.self, Maintenance.self,
            Demote.self, Connections.self,
        ],
        defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List servers with their state, capacity and address.",
            discussion: """
                VOTER shows whether a server votes in etcd. It is "-" for a standalone daemon, with an \
                external etcd, or if no etcd member responds.

                Examples:
                  ingest-cli peers ls
                """)

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                try PeerTable.print(try await client.peers(), isJSON: service.isJSON)
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Remove a server from the cluster.",
            discussion: """
                Fails while the cluster needs the replicas on the server. Drain a running server first.

                Examples:
                  ingest-cli peers rm peer3
                """)

        @OptionGroup var member: Member

        @Flag(help: "Discard the server's replicas, even the last replica of a shard.")
        var acceptLoss = false

        @Flag(
            help: """
                Remove a drained server even if its data then survives fewer server or zone failures \
                for lack of space.
                """)
        var acceptWeaker = false

        func run() async throws {
            try await member.perform("removed") { anyClient, peer in
                let client = try await anyClient.avoiding(peer: peer)
                let outlook = try await client.drainOutlook(peer: peer)
                try await client.removePeer(
                    peer, acceptingLoss: acceptLoss, acceptingWeaker: acceptWeaker)
                outlook.warnIfWeaker(without: member.peer)
            }
            Console.notify(
                "that server still has its data and the cluster secret; erase its disks, or rotate "
                    + "the secret with ingestd secret if you no longer control it")
        }
    }

    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Stop placing shards on a server and replicate its shards elsewhere.",
            discussion: """
                A drain leaves a tenth of each target free for uploads. The command warns if it cannot finish.

                Examples:
                  ingest-cli peers drain peer3
                  ingest-cli status --wait 48h
                """)

        @OptionGroup var member: Member

        func run() async throws {
            try await member.perform("draining") { client, peer in
                let outlook = try await client.drainOutlook(peer: peer)
                try await client.setDraining(peer, true)
                outlook.announce(drainOf: member.peer)
                try await client.warnOfStalledDrain(on: peer)
            }
        }
    }

    struct Undrain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Cancel a drain and place shards on the server again.",
            discussion: """
                Examples:
                  ingest-cli peers undrain peer3
                """)

        @OptionGroup var member: Member

        func run() async throws {
            try await member.perform("no longer draining") { try await $0.setDraining($1, false) }
        }
    }

    /// The peer that a command is about.
    struct Member: ParsableArguments {
        @Argument(help: "Server name, ID, or at least the last 8 characters of the ID.")
        var peer: String

        @OptionGroup(title: "Service options") var service: ServiceOptions

        /// - Parameter done: What is said of the peer afterwards.
        func perform(
            _ done: String, _ body: (ServiceClient, String) async throws -> Void
        ) async throws {
            try await service.withClient { client in
                let id = try await client.peerID(peer)
                try await body(client, id)
                let shown = Console.shared.outputIsTerminal ? peer : id
                try service.report(["peer": id, "done": done], as: "\(done) \(shown)")
            }
        }
    }
}

extension ServiceClient {
    /// The ID of the peer that somebody names: by its name, its ID, or the end of that.
    func peerID(_ text: String) async throws -> String {
        if (try? PeerID(text)) != nil { return text }
        guard let peer = try await peers().only(matching: text) else {
            throw CommandOutcome(.local, "no server matches '\(text)'; ingest-cli peers lists them")
        }
        return peer.id
    }

    /// A client whose address leads to another peer, if one of the addresses does.
    fileprivate func avoiding(peer: String) async throws -> ServiceClient {
        guard addressCount > 1 else { return self }
        for client in [self] + (0..<addressCount).map(preferringAddress)
        where try await client.identity().id != peer {
            return client
        }
        return self
    }
}

extension [PeerDocument] {
    /// As much of an ID as tables show.
    private static let endCount = 8

    var haveDisks: Bool { contains { $0.storage?.disks != nil } }

    /// - Throws: If several peers match.
    func only(matching text: String) throws -> PeerDocument? {
        let end = text.drop { $0 == "…" }
        let found = filter { peer in
            peer.peername == text || end.count >= Self.endCount && peer.id.hasSuffix(end)
        }
        guard found.count > 1 else { return found.first }
        let ids = found.map(\.id).joined(separator: ", ")
        throw CommandOutcome(
            .local, "\(found.count) servers match '\(text)'; use the full ID: \(ids)")
    }
}
