import IngestAPI
import IngestClient

extension ShardsCommand.List {
    /// A terminal gets a summary of more shards.
    private static let listedShardLimit = 8

    /// Lists the shards that hold blocks of a file or subtree.
    func printPlacement(of path: ContentPath, from client: ServiceClient) async throws {
        let placement = try await client.placement(in: path.root, path: path.names)
        if service.isJSON {
            try Console.shared.printLine(JSONBody.encode(placement))
        } else {
            // The shard table adds peer names, replica states and fragment numbers.
            let numbers = placement.shards.map(\.number)
            var table = try await client.shardTable(
                path.root, numbers: (numbers.min() ?? 0)...(numbers.max() ?? 0))
            let used = Set(placement.shards.map(\.cid))
            table.shards.removeAll { !used.contains($0.cid) }
            table.shardCount = table.shards.count
            if isSummary, map || table.shards.count > Self.listedShardLimit {
                try await summarize(
                    [("the shards of \(root?.description ?? "")", table)], from: client)
            } else if map {
                try await printSigns(of: [table], from: client)
            } else {
                try Self.table(of: placement, holders: table).print()
            }
        }
        guard placement.complete else {
            throw CommandOutcome(
                .partial,
                "the list is incomplete because part of the tree cannot be read; run `ingest-cli health`"
            )
        }
    }

    private static func table(of placement: FilePlacement, holders: ShardTable) -> TextTable {
        let known = Dictionary(holders.shards.map { ($0.cid, $0) }) { first, _ in first }
        var text = TextTable(["SHARD", "CID", "BLOCKS", "BYTES", "PEERS"])
        text.terminalLayout = .shards
        text.rightAligned = [0, 2, 3]
        for shard in placement.shards {
            // Compaction may have replaced the shard between the two requests.
            let listed = known[shard.cid]
            text.add([
                "\(shard.number)", shard.cid, "\(shard.blocks)",
                "\(shard.bytes)",
                listed?.holdersText ?? shard.peers.joined(separator: ", "),
            ])
        }
        return text
    }
}
