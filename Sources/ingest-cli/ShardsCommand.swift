import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct ShardsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shards",
        abstract: "List shards and explain their placement.",
        discussion: """
            Examples:
              ingest-cli shards photos
              ingest-cli shards why SHARD_CID
            """,
        subcommands: [List.self, Why.self], defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the shards of a root and the peers that hold them.",
            discussion: """
                A replica is marked "lost" while its peer is down or unreachable, and "damaged" if its \
                file is corrupt or missing.

                Examples:
                  ingest-cli shards list photos --map
                """)

        @Argument(help: "Root CID or dataset name. Default: all roots.")
        var root: String?

        @Flag(help: "Draw one symbol per shard, showing its replication state.")
        var map = false

        @OptionGroup var rootOptions: RootOptions

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            try await service.withClient { client in
                let tables = try await tables(from: client)
                if map, !service.isJSON {
                    try ShardMap.print(tables, peerCount: try await client.peers().count)
                } else {
                    try print(tables)
                }
            }
        }

        private func tables(from client: ServiceClient) async throws -> [ShardTable] {
            guard let root else { return try await client.shardTables() }
            let cid = try await client.resolveRoot(root, owner: rootOptions.owner)
            return [try await client.shardTable(cid.description)]
        }

        private func print(_ tables: [ShardTable]) throws {
            for table in tables {
                if root == nil, !service.isJSON {
                    try Console.shared.printLine(
                        table.root + (table.name.isEmpty ? "" : "  \(table.name)"))
                }
                try print(table)
            }
        }

        private func print(_ table: ShardTable) throws {
            if service.isJSON {
                return try Console.shared.printLine(JSONBody.encode(table))
            }
            var text = TextTable(["SHARD", "CID", "BLOCKS", "BYTES", "FILE BYTES", "PEERS"])
            text.rightAligned = [0, 2, 3, 4]
            for shard in table.shards {
                let peers = shard.peers.map { copy in
                    let peer = peerText(copy.id, copy.name)
                    return copy.state == "stored" ? peer : "\(peer) \(copy.state)"
                }
                text.add([
                    "\(shard.number)", shard.cid, "\(shard.blocks)", "\(shard.payloadBytes)",
                    "\(shard.fileBytes)", peers.isEmpty ? "none" : peers.joined(separator: ", "),
                ])
            }
            try text.print()
        }
    }

    struct Why: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "why", abstract: "Explain a shard's latest placement decision.",
            discussion: """
                VERDICT is the reason at the time of the decision, reconstructed from the archived log. \
                HOLDS IT is the current state.

                Examples:
                  ingest-cli shards why SHARD_CID
                """)

        @Argument(help: "Shard CID, as listed by `ingest-cli shards`.")
        var shard: String

        @Flag(help: "Fail unless the archived log reproduces the decision.")
        var replay = false

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func run() async throws {
            let why = try await service.withClient { client in
                let why = try await client.shardWhy(shard, replaying: replay)
                guard why.holders == nil, !replay else { return why }
                // Older daemons return historical verdicts only on request.
                return try await client.shardWhy(shard, replaying: true)
            }
            if service.isJSON {
                try Console.shared.printLine(JSONBody.encode(why))
            } else {
                try print(why)
            }
            if why.isReplayedEqually == false {
                throw CommandOutcome(
                    .verificationFailed, "the archived log does not reproduce the decision")
            }
        }

        static func table(of why: ShardWhy) -> TextTable {
            var table = TextTable(["PEER", "HOLDS IT", "VERDICT"])
            var seen: Set<String> = []
            let ids = why.verdicts.map(\.id) + why.chosen + (why.holders ?? []).map(\.id)
            for id in ids where seen.insert(id).inserted {
                let verdict = why.verdicts.first { $0.id == id }
                let replica = why.holders?.first { $0.id == id }
                let holds = replica.map { $0.state == "stored" ? "yes" : $0.state }
                table.add([
                    peerText(id, replica?.name ?? verdict?.name),
                    holds ?? (why.holders == nil ? "unknown" : "no"),
                    verdict?.verdict ?? (why.chosen.contains(id) ? "chosen" : "-"),
                ])
            }
            return table
        }

        private func print(_ why: ShardWhy) throws {
            try Console.shared.printLine(
                "shard \(why.number) of upload \(why.upload), "
                    + "\(ByteCountText.text(Int(clamping: why.neededBytes))) needed, decided "
                    + "\(why.decidedAt) at log index \(why.logIndex) with placement rules \(why.rulesVersion)"
            )
            if let error = why.historyError {
                try Console.shared.printLine("the reasons are not available: \(error)")
            }
            try Self.table(of: why).print()
            if why.isReplayedEqually == true {
                try Console.shared.printLine("the archived log reproduces the decision")
            }
        }
    }
}
