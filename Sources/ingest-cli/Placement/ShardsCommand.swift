import ArgumentParser
import IngestAPI
import IngestClient
import ShardPlanner

struct ShardsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shards",
        abstract: "Show where data is stored, and why.",
        discussion: """
            Examples:
              ingest-cli shards photos
              ingest-cli shards photos/2025/a.jpg
              ingest-cli shards why photos 12
            """,
        subcommands: [List.self, Why.self], defaultSubcommand: List.self)

    static func print(erasure: String, _ tolerated: ToleratedFailures?) throws {
        let condition =
            tolerated.map { "survives \(Console.shared.outputIsTerminal ? $0.phrase : "\($0)")" }
            ?? "unavailable"
        try Console.shared.printLine("erasure code \(erasure): \(condition)")
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the shards of a root, file or subtree and the servers that hold them.",
            discussion: """
                A terminal gets a summary by server and disk, and the shards that need attention.

                In the list, a replica is marked "offline" ("lost" in a pipe) while its server or disk is down, and "damaged" if its \
                file is corrupt or missing. PEER:PATH names a disk. #N is the number of an erasure-coded fragment. With a path, \
                BLOCKS and BYTES count only the blocks of that file or subtree.

                Examples:
                  ingest-cli shards list photos --map
                """)

        @Argument(
            help: "Dataset name or root CID, optionally followed by /path. Default: all roots.")
        var root: RawArgument?

        @Flag(
            help:
                "Draw the shards against the disks. A pipe gets one symbol per shard, for its state."
        )
        var map = false

        @Flag(help: "List every shard on a terminal too, in place of the summary.")
        var all = false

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
                    let table = try await client.shardTable(ofDraft: draft, of: dataset)
                    guard isSummary else { return try print(table) }
                    return try await summarize([("draft \(draft) of \(root)", table)], from: client)
                }
                var name = root?.description
                if let root, root.bytes.contains(UInt8(ascii: "/")) {
                    let path = try await ContentPath(root, owner: rootOptions.owner, client)
                    guard path.names.isEmpty else {
                        return try await printPlacement(of: path, from: client)
                    }
                    name = path.root.description
                }
                if let name, isSummary { return try await summarize(name, from: client) }
                let tables =
                    if let name {
                        [
                            try await client.shardTable(
                                client.shardSource(of: name, owner: rootOptions.owner))
                        ]
                    } else {
                        try await client.shardTables()
                    }
                if isSummary {
                    try await summarize(
                        tables.map { (NamedRoot(cid: $0.root, name: $0.name).description, $0) },
                        from: client)
                } else if map, !service.isJSON {
                    try await printSigns(of: tables, from: client)
                } else {
                    try print(tables)
                }
            }
        }

        var isSummary: Bool { Console.shared.outputIsTerminal && !all && !service.isJSON }

        func printSigns(of tables: [ShardTable], from client: ServiceClient) async throws {
            let lines = ShardMap.signLines(of: tables, peerCount: try await client.peers().count)
            for line in lines { try Console.shared.printLine(line) }
        }

        func summarize(_ tables: [(title: String, table: ShardTable)], from client: ServiceClient)
            async throws
        {
            let names = try await DiskNames(from: client)
            for (index, entry) in tables.enumerated() {
                var summary = ShardSummary(title: entry.title, names: names)
                summary.add(entry.table)
                if index > 0 { try Console.shared.printLine("") }
                try print(summary)
            }
        }

        private func summarize(_ reference: String, from client: ServiceClient) async throws {
            let source = try await client.shardSource(of: reference, owner: rootOptions.owner)
            var title = reference
            if let root,
                let found = try await ContentPath(root, owner: rootOptions.owner, client)
                    .resolution,
                let name = found.name, let version = found.version
            {
                title = "\(name)@\(version)"
            }
            var summary = ShardSummary(title: title, names: try await DiskNames(from: client))
            try await client.forEachPage(of: source) { summary.add($0) }
            try print(summary)
        }

        private func print(_ summary: ShardSummary) throws {
            let body = map ? ShardMap.gridLines(of: summary) : summary.diskTable.shownLines
            for line in summary.headLines + [""] + body + summary.attentionLines {
                try Console.shared.printLine(line)
            }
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
}

extension ShardTable.Copy {
    var holderID: String { disk?.id ?? id }
}

extension ShardWhy.PeerVerdict {
    var holderID: String { disk?.id ?? id }
}

extension ShardTable.Shard {
    /// The PEERS column.
    var holdersText: String {
        let holders = peers.map { holder -> String in
            let fragment = holder.fragment.map { "#\($0) " } ?? ""
            let isOffline = holder.state == "lost" && Console.shared.outputIsTerminal
            let state = holder.state == "stored" ? "" : isOffline ? " offline" : " \(holder.state)"
            return fragment + holderText(holder.id, holder.name, holder.disk) + state
        }
        if holders.isEmpty { return "none" }
        return holders.joined(separator: ", ") + (isMisplaced == true ? " (misplaced)" : "")
    }
}
