import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// How long the background searches hold the state while many 8+4 shards are misplaced.
enum Scans {
    private static let diskCount = 12
    /// Of all disks together, so that the shards fill a third of those that have space.
    private static let totalByteCount = 720 << 40
    private static let decisionCount = 16_384
    private static let tickCount = 600
    private static let targetSeconds = 0.05

    /// - Returns: Whether every search has met the target.
    static func run(shardCount: Int) throws -> Bool {
        var columns: [[(title: String, seconds: Double)]] = []
        var placementCounts: [Int] = []
        for serverCount in [3, 40] {
            var cluster = try makeCluster(serverCount: serverCount)
            placementCounts.append(
                try Scale.fill(&cluster, shardCount: shardCount, decisionCount: decisionCount))
            precondition(
                cluster.state.survey(offline: []).shards.misplaced == shardCount,
                "the shards are not misplaced")
            columns.append(measure(&cluster))
        }
        printRow("Longest hold of the state", "36 disks", "480 disks")
        printRow("---", "--:", "--:")
        printRow("Distinct placements", "\(placementCounts[0])", "\(placementCounts[1])")
        for (small, large) in zip(columns[0], columns[1]) {
            printRow(small.title, text(small.seconds), text(large.seconds))
        }
        return columns.joined().allSatisfy { $0.seconds <= targetSeconds }
    }

    private static func measure(_ cluster: inout Cluster) -> [(title: String, seconds: Double)] {
        var rows = [("Repair scan, while a zone is full", longestTick(in: cluster.state))]
        rows.append(("Survey for `health`", longestSurveyStep(in: cluster.state)))
        let diskByteCount = totalByteCount / cluster.state.holders.count
        for disk in cluster.state.holders where disk.capacityByteCount == 0 {
            Cluster.expect(cluster.apply(.setCapacity(disk.peer, byteCount: diskByteCount)))
        }
        rows.append(("Repair scan, once it has space", longestTick(in: cluster.state)))
        rows.append(("Plan of a rebalance", longestBalanceStep(in: cluster.state)))
        let drained = cluster.state.holders.filter { $0.copyCount > 0 }[0].peer
        Cluster.expect(cluster.apply(.disk(.setDraining(drained, true))))
        rows.append(("Repair scan during a drain", longestTick(in: cluster.state)))
        var stalls = Samples()
        _ = stalls.time { cluster.state.drainStalls(of: drained) }
        rows.append(("Stalls of that drain, for `health`", stalls.largest))
        Cluster.expect(cluster.apply(.disk(.setDraining(drained, false))))
        let server = cluster.state.peer(drained)?.owner ?? drained
        let failure = DiskFailure(.errors)
        Cluster.expect(cluster.apply(.disk(.setFault(drained, by: server, failure))))
        rows.append(("Repair scan after the loss of a disk", longestTick(in: cluster.state)))
        Cluster.expect(cluster.apply(.setPeerStatus(server, .down(since: cluster.state.logTime))))
        rows.append(("Repair scan after the loss of a server", longestTick(in: cluster.state)))
        return rows
    }

    /// Ticks the workflow of one server that has files. Its jobs never finish.
    private static func longestTick(in state: PinsetState) -> Double {
        let down = state.downPeers
        let server = state.holders.filter { $0.copyCount > 0 && !down.contains($0.peer) }[0].owner
        var workflow = RepairWorkflow(
            peer: server, gracePeriod: .seconds(10), timers: Timers(), movesData: true)
        for holder in state.withDisks([server]) { workflow.open(holder) }
        var times = Samples()
        for second in 0..<tickCount {
            _ = times.time {
                workflow.tick(kept: [:], unreachable: [], in: state, at: .seconds(second))
            }
        }
        return times.largest
    }

    private static func longestSurveyStep(in state: PinsetState) -> Double {
        var times = Samples()
        _ = times.time { state.survey(offline: []) }
        return times.largest
    }

    private static func longestBalanceStep(in state: PinsetState) -> Double {
        var planner = BalancePlanner(state, moveLimit: 1000)
        var times = Samples()
        while !planner.isFinished { times.time { planner.advance(in: state) } }
        return times.largest
    }

    /// The servers are in three zones, of which the first has no space.
    private static func makeCluster(serverCount: Int) throws -> Cluster {
        try Scale.makeCluster(serverCount: serverCount, diskCount: diskCount) {
            "zone-\($0 % 3)"
        } capacity: { server, _ in
            server % 3 == 0 ? 0 : totalByteCount / (serverCount * diskCount)
        }
    }
}
