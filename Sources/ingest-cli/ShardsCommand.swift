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
              ingest-cli shards photos/2025/a.jpg
              ingest-cli shards why SHARD_CID
            """,
        subcommands: [List.self, Why.self], defaultSubcommand: List.self)

    private static func print(erasure: String, _ tolerated: ToleratedFailures?) throws {
        let condition = tolerated.map { "survives \($0)" } ?? "unavailable"
        try Console.shared.printLine("erasure code \(erasure): \(condition)")
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the shards of a root, file or subtree and the peers that hold them.",
            discussion: """
                A replica is marked "lost" while its peer or disk is offline, and "damaged" if its \
                file is corrupt or missing. PEER:PATH names a disk. #N is the number of an erasure-coded fragment. With a path, \
                BLOCKS and BYTES count only the blocks of that file or subtree.

                Examples:
                  ingest-cli shards list photos --map
                """)

        @Argument(
            help: "Dataset name or root CID, optionally followed by /path. Default: all roots.")
        var root: RawArgument?

        @Flag(help: "Draw one symbol per shard, showing its replication state.")
        var map = false

        @Option(help: "List the shards of this draft of the dataset.")
        var draft: String?

        @OptionGroup var rootOptions: RootOptions

        @OptionGroup(title: "Service options") var service: ServiceOptions

        func validate() throws {
            if draft != nil, root == nil || map {
                throw ValidationError(
                    "--draft needs a dataset name, and cannot be combined with --map")
            }
        }

        func run() async throws {
            try await service.withClient { client in
                if let draft, let root {
                    let dataset = DatasetAddress(root.description, owner: rootOptions.owner)
                    return try print(await client.shardTable(ofDraft: draft, of: dataset))
                }
                var name = root?.description
                if let root, root.bytes.contains(UInt8(ascii: "/")) {
                    let path = try await ContentPath(root, owner: rootOptions.owner, client)
                    guard path.names.isEmpty else {
                        return try await printPlacement(of: path, from: client)
                    }
                    name = path.root.description
                }
                let tables = try await tables(of: name, from: client)
                if map, !service.isJSON {
                    try ShardMap.print(tables, peerCount: try await client.peers().count)
                } else {
                    try print(tables)
                }
            }
        }

        private func tables(of root: String?, from client: ServiceClient) async throws
            -> [ShardTable]
        {
            guard let root else { return try await client.shardTables() }
            return [try await client.shardTable(usedBy: root, owner: rootOptions.owner)]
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
            text.terminalLayout = .shards
            for shard in table.shards {
                text.add([
                    "\(shard.number)", shard.cid, "\(shard.blocks)", "\(shard.payloadBytes)",
                    "\(shard.fileBytes)", shard.holdersText,
                ])
            }
            try text.print()
            if table.shards.contains(where: { $0.compressedBytes != nil }) {
                let sizes = CompressedSizes(
                    uncompressedBytes: table.shards.reduce(0) { $0 &+ $1.payloadBytes },
                    compressedBytes: table.shards.reduce(0) {
                        $0 &+ ($1.compressedBytes ?? $1.payloadBytes)
                    })
                try Console.shared.printLine(sizes.text)
            }
            if let erasure = table.erasure {
                let stored = Set(table.shards.compactMap(\.erasure)).sorted()
                try ShardsCommand.print(
                    erasure: stored.isEmpty ? erasure : stored.joined(separator: ", "),
                    table.toleratedFailures)
            }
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
            var table = TextTable([why.chosenDisks == nil ? "PEER" : "DISK", "HOLDS IT", "VERDICT"])
            let (verdicts, chosen) = (
                why.diskVerdicts ?? why.verdicts, why.chosenDisks ?? why.chosen
            )
            var seen: Set<String> = []
            let ids = verdicts.map(\.holderID) + chosen + (why.holders ?? []).map(\.holderID)
            for id in ids where seen.insert(id).inserted {
                let verdict = verdicts.first { $0.holderID == id }
                let replica = why.holders?.first { $0.holderID == id }
                let holds = replica.map { holder -> String in
                    let state = holder.state == "stored" ? "yes" : holder.state
                    return holder.fragment.map { "\(state), fragment #\($0)" } ?? state
                }
                table.add([
                    holderText(
                        replica?.id ?? verdict?.id ?? id, replica?.name ?? verdict?.name,
                        replica?.disk ?? verdict?.disk),
                    holds ?? (why.holders == nil ? "unknown" : "no"),
                    verdict?.verdict ?? (chosen.contains(id) ? "chosen" : "-"),
                ])
            }
            return table
        }

        private func print(_ why: ShardWhy) throws {
            try Console.shared.printLine(
                (why.cause?.message ?? "shard \(why.number) of upload \(why.upload)") + ", "
                    + "\(ByteCountText.text(Int(clamping: why.neededBytes))) needed, decided "
                    + "\(why.decidedAt) at log index \(why.logIndex) with placement rules \(why.rulesVersion)"
            )
            if let error = why.historyError {
                try Console.shared.printLine("the reasons are not available: \(error)")
            }
            try Self.table(of: why).print()
            for holder in why.holders ?? [] {
                guard let number = holder.fragment, let file = holder.file else { continue }
                try Console.shared.printLine("fragment #\(number) is the file shards/\(file).*.car")
            }
            if let erasure = why.erasure {
                try ShardsCommand.print(erasure: erasure, why.toleratedFailures)
            }
            if why.isReplayedEqually == true {
                try Console.shared.printLine("the archived log reproduces the decision")
            }
        }
    }
}

extension ShardTable.Copy {
    fileprivate var holderID: String { disk?.id ?? id }
}

extension ShardWhy.PeerVerdict {
    fileprivate var holderID: String { disk?.id ?? id }
}

extension ShardTable.Shard {
    /// The PEERS column.
    var holdersText: String {
        let holders = peers.map { holder -> String in
            let fragment = holder.fragment.map { "#\($0) " } ?? ""
            let state = holder.state == "stored" ? "" : " \(holder.state)"
            return fragment + holderText(holder.id, holder.name, holder.disk) + state
        }
        if holders.isEmpty { return "none" }
        return holders.joined(separator: ", ") + (isMisplaced == true ? " (misplaced)" : "")
    }
}
