import Multiformats
import Pinset
import ShardPlanner

/// The CPU time of placement, queries and state commands in a cluster of one fixed size.
struct CommandTimes {
    private let peerCount = 1000
    private let shardCount = 100_000

    func run() throws {
        printRow("Measurement", "Median", "Maximum")
        printRow("---", "---", "---")
        var cluster = Cluster(
            try PinsetState(rows: LargeState(peerCount: peerCount, shardCount: shardCount)),
            number: 0)
        try printDecisions(cluster)
        printQueries(cluster)
        var small = Cluster(peers: 0..<12)
        let few = try fillAndEmpty(&small, shardCount: 10_000, runs: 1)
        line("reserve among 12 peers", few.filling.reserve)
        line("seal among 12 peers", few.filling.seal)
        line("confirm a drop among 12 peers", few.confirm)
        let root = try fillAndEmpty(&cluster, shardCount: 10_000, runs: 3)
        line("reserve among \(peerCount) peers, the decision included", root.filling.reserve)
        line("seal among \(peerCount) peers", root.filling.seal)
        line("confirm a drop among \(peerCount) peers", root.confirm)
        printRoot(root, shardCount: 10_000)
        printRoot(try fillAndEmpty(&cluster, shardCount: 100_000, runs: 1), shardCount: 100_000)
    }

    private func printDecisions(_ cluster: Cluster) throws {
        var apart = Samples()
        var alike = Samples()
        let empty = cluster.state.capacities.map { peer in
            PeerCapacity(
                peer: peer.peer, capacityByteCount: 1 << 40, zone: peer.zone, host: peer.host)
        }
        for number in 0..<1000 {
            try apart.time { try cluster.decide(number) }
            try alike.time { try Cluster.decide(number, among: empty) }
        }
        line("decision among \(peerCount) peers, \(shardCount) shards", apart)
        line("decision among \(peerCount) identical peers", alike)
    }

    private func printQueries(_ cluster: Cluster) {
        var page = Samples()
        var holdings = Samples()
        var digest = Samples()
        for peer in cluster.state.members.prefix(100) {
            _ = page.time { cluster.state.pins(limit: 1000) }
            _ = holdings.time { cluster.state.holdings(of: peer.peer) }
        }
        _ = digest.time { cluster.state.digest() }
        line("a page of 1000 pins", page)
        line("list a peer's replicas", holdings)
        perShard("digest of the state", digest, shardCount)
    }

    // MARK: - Roots

    private struct RootTimes {
        var filling = Cluster.Filling()
        var commit = Samples()
        var commitRows = Samples()
        var unpin = Samples()
        var unpinRows = Samples()
        var confirm = Samples()
    }

    private func fillAndEmpty(
        _ cluster: inout Cluster, shardCount: Int, runs: Int
    ) throws -> RootTimes {
        var times = RootTimes()
        for _ in 0..<runs {
            let upload = cluster.openUpload()
            let shards = cluster.fill(upload, shardCount: shardCount, &times.filling)
            let root = try cluster.commit(upload, shards, &times.commit)
            times.commitRows.time { cluster.drainChanges() }
            cluster.unpin(root, &times.unpin)
            times.unpinRows.time { cluster.drainChanges() }
            cluster.confirmDrops(&times.confirm)
        }
        return times
    }

    private func printRoot(_ times: RootTimes, shardCount: Int) {
        perShard("commit a root of \(shardCount) shards", times.commit, shardCount)
        perShard("encode the commit's rows", times.commitRows, shardCount)
        perShard("unpin a root of \(shardCount) shards", times.unpin, shardCount)
        perShard("encode the unpin's rows", times.unpinRows, shardCount)
    }

    // MARK: - Lines

    private func line(_ name: String, _ times: Samples) {
        printRow(name, text(times.median), text(times.largest))
    }

    /// Prints the median for one shard, and the longest time of the whole command.
    private func perShard(_ name: String, _ times: Samples, _ shardCount: Int) {
        let share = times.median / Double(shardCount)
        printRow(name, "\(text(share)) per shard", "\(text(times.largest)) total")
    }
}
