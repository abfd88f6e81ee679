import IngestAPI
import Testing

@testable import ingest_cli

/// The views of `shards`, at several sizes.
struct ShardMapTests {
    private static func disks(servers: Int, each: Int) -> [DiskDocument] {
        (0..<servers * each).map { index in
            let server = "server\(index % servers)"
            var disk = DiskDocument(
                id: "\(index)", peer: server, peername: server, path: "/mnt/d\(index / servers)")
            (disk.capacityBytes, disk.usedBytes) = (20 << 40, 9 << 40)
            return disk
        }
    }

    /// Shard 1 is misplaced, and shard 2 has an offline fragment.
    private static func page(_ numbers: Range<Int>, of count: Int, on disks: [DiskDocument])
        -> ShardTable
    {
        let shards = numbers.map { number in
            let files = (0..<3).map { fragment in
                let disk = disks[(3 * number + fragment) % disks.count]
                var file = ShardTable.Copy(
                    id: disk.peer, name: disk.peername,
                    state: number == 2 && fragment == 0 ? "lost" : "stored")
                (file.fragment, file.disk) = (
                    fragment, DiskReference(id: disk.id, path: disk.path ?? "")
                )
                return file
            }
            var shard = ShardTable.Shard(
                number: number, cid: "", blocks: 1, payloadBytes: 1 << 30, fileBytes: 1 << 30,
                peers: files)
            (shard.erasure, shard.state, shard.isMisplaced) = (
                "2+1", number == 2 ? .tooFew : .asWanted, number == 1
            )
            return shard
        }
        var table = ShardTable(
            root: "root", clusterDAG: "", name: "", replicationFactorMin: 1,
            replicationFactorMax: 1, shards: shards)
        table.shardCount = count
        return table
    }

    @Test func aPipeGetsASignForEachShard() {
        let lines = ShardMap.signLines(
            of: [Self.page(0..<65, of: 65, on: Self.disks(servers: 2, each: 2))], peerCount: 2)
        #expect(
            Array(lines.dropLast()) == ["root", "■◆▲" + String(repeating: "■", count: 61), "■"])
        #expect(lines.last?.hasSuffix("◆ misplaced") == true)
    }

    @Test(arguments: [(3, 2, 2), (300, 2, 2), (3, 40, 12), (300_000, 40, 12)])
    func viewsFitATerminalAndMarkEveryState(shardCount: Int, servers: Int, each: Int) {
        let disks = Self.disks(servers: servers, each: each)
        var summary = ShardSummary(title: "photos@2", names: DiskNames(disks))
        for first in stride(from: 0, to: shardCount, by: 1000) {
            summary.add(Self.page(first..<min(first + 1000, shardCount), of: shardCount, on: disks))
        }
        let map = ShardMap.gridLines(of: summary)
        for body in [summary.diskTable.lines(forTerminalWidth: 80), map] {
            let lines = summary.headLines + body + summary.attentionLines
            #expect(lines.count <= 55 && lines.allSatisfy { $0.count <= 80 })
        }
        #expect(summary.holdings.values.reduce(0) { $0 + $1.fileCount } == 3 * shardCount)
        #expect(summary.attentionLines[0].hasSuffix("1 is under-replicated and 1 is misplaced."))
        #expect(
            summary.attentionLines[1].contains("shard 2: 2 readable fragments; offline on server"))
        #expect(map.contains { $0.hasPrefix("state") && $0.contains("▲") })
    }

    /// Shard 1 has a fragment on each server.
    @Test(arguments: [
        (["a", "b", "a"], "2 of its 3 fragments are in zone a"),
        (["a", "b", "c"], "one of its fragments is on a server that its policy excludes"),
    ])
    func aMisplacedShardNamesItsZone(zones: [String], cause: String) {
        var disks = Self.disks(servers: 3, each: 1)
        for index in disks.indices { disks[index].zone = zones[index] }
        var summary = ShardSummary(title: "photos@2", names: DiskNames(disks))
        summary.add(Self.page(0..<2, of: 2, on: disks))
        #expect(summary.attentionLines[1].hasSuffix("shard 1: \(cause)"))
    }

    @Test func addedDisksAreParsed() {
        let disks = ClusterChange.Disks(parsing: "box=12x24TB@east")
        #expect(
            disks?.server == "box" && disks?.count == 12 && disks?.bytes == 24_000_000_000_000
                && disks?.zone == "east")
        #expect(ClusterChange.Disks(parsing: "four=1GiB")?.count == 1)
        for text in [
            "four", "=1x1TB", "four=", "four=0x1TB", "four=2x", "four=1x2x3TB", "four=1TB@",
            "four=@",
        ] {
            #expect(ClusterChange.Disks(parsing: text) == nil, "\(text)")
        }
    }
}
