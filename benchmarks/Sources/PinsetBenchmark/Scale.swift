import CShims
import Glibc
import Multiformats
import Pinset
import PosixIO
import ReplicatedLog
import ShardPlanner

/// Memory, startup and query costs of 8+4 shards of 1 GiB on 20 servers with 24 disks each.
enum Scale {
    static let pebibyteShardCount = 1 << 20

    private static let (serverCount, diskCount) = (20, 24)
    private static let shardByteCount = 1 << 30
    private static let datasetShardCount = 1024
    /// An allocation takes too long to make a million, so the shards repeat this many real ones.
    private static let decisionCount = 16_384
    private static let owner = "team"
    private static let rounds = 31

    /// - Parameter directory: Receives a temporary database of about 1 GB per PiB.
    static func run(shardCount: Int, directory: String) throws {
        let path = "\(directory)/scale-\(getpid()).sqlite"
        defer { for suffix in ["", "-wal", "-shm"] { unlink(path + suffix) } }
        let setCount = try save(shardCount: shardCount, to: path)

        cshims_trim_malloc()
        let (before, start) = (ProcessFigures.residentByteCount, ContinuousClock.now)
        let store = try StateStore(path: path)
        var large = Cluster(try store.loadState(), number: 1)
        let startup = start.duration(to: .now) / .seconds(1)
        try store.close()
        cshims_trim_malloc()
        let memory = ProcessFigures.residentByteCount - before
        precondition(large.state.codedShardCount == shardCount, "the state lacks shards")

        printRow("Measurement", "Empty", "\(shardCount) shards", "Ratio")
        printRow("---", "--:", "--:", "--:")
        printRow("Distinct disk sets", "0", "\(setCount)", "")
        printRow("Memory", "", "\(memory >> 20) MiB, \(memory / shardCount) B per shard", "")
        printRow("Opening and loading the database", "", text(startup), "")
        var empty = try makeCluster()
        let (small, big) = (try measure(&empty), try measure(&large))
        for (index, title) in ["Allocation", "Quota check", "Health"].enumerated() {
            let (base, loaded) = (small[index].median, big[index].median)
            printRow(title, text(base), text(loaded), digits(loaded / base))
        }
    }

    /// The times of `reserveShard`, of an upload's quota check, and of the queries of `health`.
    private static func measure(_ cluster: inout Cluster) throws -> [Samples] {
        var times = [Samples(), Samples(), Samples()]
        let policy = try makePolicy()
        let id = cluster.openUpload(named: "measured", policy: policy, owner: owner)
        let byteCount = policy.reservedByteCount(forShard: shardByteCount)
        for number in 0..<rounds {
            let reserve = Command.reserveShard(id, number: number, byteCount: byteCount)
            Cluster.expect(times[0].time { cluster.apply(reserve) })
        }
        let state = cluster.state
        for _ in 0..<rounds {
            let charge = times[1].time {
                state.charge(ofOwner: owner, besides: id) + state.charge(ofUpload: id)
            }
            precondition(charge.blockByteCount >= state.shardCount << 29, "shards are not charged")
            let isHealthy = times[2].time {
                state.members.count == serverCount
                    && state.holders.count == serverCount * diskCount
                    && state.survey(offline: []).shards.health == .healthy
                    && state.removedByteCount == 0 && state.codedShardCount == state.shardCount
                    && state.drainStalls.isEmpty && state.planner.refusal(of: policy) == nil
            }
            precondition(isHealthy, "the state is not healthy")
        }
        return times
    }

    // MARK: - The state

    private static func makePolicy() throws -> AllocationPolicy {
        try AllocationPolicy(.erasure(ErasureScheme(dataCount: 8, parityCount: 4)))
    }

    /// Disks have 1 to 4 times 1.6 TiB, so that 1 PiB fills them to 80 %.
    private static func makeCluster() throws -> Cluster {
        try makeCluster(serverCount: serverCount, diskCount: diskCount) { _ in
            nil
        } capacity: { _, slot in
            (slot % 4 + 1) * (1640 << 30)
        }
    }

    /// - Parameter capacity: Takes the numbers of a server and of its disk.
    static func makeCluster(
        serverCount: Int, diskCount: Int, zone: (Int) -> String?, capacity: (Int, Int) -> Int
    ) throws -> Cluster {
        var cluster = Cluster(peers: 0..<0)
        for number in 0..<serverCount {
            var join = Cluster.join(number)
            (join.zone, join.host, join.capacityByteCount) = (zone(number), "server-\(number)", 0)
            Cluster.expect(cluster.apply(.joinPeer(join)))
        }
        cluster.activateNewestVersion()
        for number in 0..<serverCount {
            let server = Cluster.join(number).peer
            Cluster.expect(
                cluster.apply(.disk(.configure(server, storesShards: false, failureDomain: .disk))))
            for slot in 0..<diskCount {
                let identity = Cluster.join(serverCount + number * diskCount + slot)
                let disk = DiskJoin(
                    disk: identity.peer, owner: server, storageID: identity.storageID,
                    path: "/mnt/\(slot)", epoch: 1, capacityByteCount: capacity(number, slot)
                )
                Cluster.expect(cluster.apply(.disk(.attach(disk))))
            }
        }
        return cluster
    }

    /// - Returns: The number of distinct sets of holders.
    private static func save(shardCount: Int, to path: String) throws -> Int {
        let (state, setCount) = try makeState(shardCount: shardCount)
        let store = try StateStore(path: path)
        try store.replace(with: state)
        try store.close()
        return setCount
    }

    static func makeState(shardCount: Int) throws -> (state: PinsetState, setCount: Int) {
        var cluster = try makeCluster()
        let setCount = try fill(&cluster, shardCount: shardCount, decisionCount: decisionCount)
        return (cluster.state, setCount)
    }

    /// - Returns: The number of distinct sets of holders.
    static func fill(_ cluster: inout Cluster, shardCount: Int, decisionCount: Int) throws -> Int {
        let policy = try makePolicy()
        let decisions = decide(min(shardCount, decisionCount), policy: policy, in: &cluster)
        var commits = Samples()
        for first in stride(from: 0, to: shardCount, by: datasetShardCount) {
            let id = cluster.openUpload(named: "dataset-\(first)", policy: policy, owner: owner)
            var cids: [CID] = []
            for number in first..<min(shardCount, first + datasetShardCount) {
                cids.append(try install(decisions[number % decisions.count], in: id, of: &cluster))
            }
            _ = try cluster.commit(id, cids, &commits)
            cluster.drainChanges()
        }
        return Set(decisions.map { Set($0.chosen) }).count
    }

    private static func decide(
        _ count: Int, policy: AllocationPolicy, in cluster: inout Cluster
    ) -> [KeptDecision] {
        let id = cluster.openUpload(named: "sample", policy: policy, owner: owner)
        let byteCount = policy.reservedByteCount(forShard: shardByteCount)
        for number in 0..<count {
            Cluster.expect(cluster.apply(.reserveShard(id, number: number, byteCount: byteCount)))
        }
        let decisions = cluster.state.reservations(of: id).map(\.decision)
        Cluster.expect(cluster.apply(.abortUpload(id, reason: "sampled")))
        return decisions
    }

    private static func install(
        _ decision: KeptDecision, in id: UploadID, of cluster: inout Cluster
    ) throws -> CID {
        guard let scheme = decision.policy.erasure else { fatalError("the policy has a code") }
        let shard = ShardDescription(
            cid: cluster.makeCID(.dagCBOR), blockCount: 4094,
            payloadByteCount: shardByteCount - (1 << 19), fileByteCount: shardByteCount, depth: 1)
        let code = cluster.state.newCode(scheme)
        let layout = code.layout(shardByteCount: shardByteCount)
        let fragments = decision.chosen.map { _ in
            ShardDescription(
                cid: cluster.makeCID(.dagCBOR), blockCount: layout.blockCount,
                payloadByteCount: layout.payloadByteCount, fileByteCount: layout.fileByteCount,
                depth: layout.depth)
        }
        let receipts = zip(fragments, decision.chosen).map { Cluster.receipts(of: $0, [$1]) }
        var found = FoundShard()
        found.codings = [
            FoundShard.Coding(code: code, fragments: fragments, receipts: receipts)
        ]
        found.decision = decision
        try cluster.state.install(shard, found: found, in: id)
        return shard.cid
    }
}
