import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct RepairWorkflowTests {
    private static let conversions: [[String?]] = [[nil, "2+1"], ["2+1", nil], ["2+1", "3+1"]]

    /// A shard in the first form whose pin asks for the second.
    private func converting(_ forms: [String?]) throws -> (RepairScenario, CID) {
        var cluster = try RepairScenario(peerCount: 4)
        let shard = try cluster.add("a", replicas: 2)
        try cluster.convert(shard, to: forms[0])
        try cluster.run(seconds: 60)
        try cluster.convert(shard, to: forms[1])
        cluster.actions = []
        return (cluster, shard)
    }

    @Test func aReplicaIsReplacedAfterTheGracePeriodAndDroppedWhenItsPeerReturns() throws {
        var cluster = try RepairScenario(peerCount: 3)
        let shard = try cluster.add("a", replicas: 2)
        let lost = cluster.holders(of: shard)[0]
        try cluster.apply(.setPeerStatus(lost, .down(since: .zero)))
        try cluster.run(seconds: 290)
        #expect(cluster.actions.isEmpty)
        try cluster.run(seconds: 30)
        #expect(cluster.holders(of: shard) == cluster.peers)
        #expect(cluster.state.uploads.keys.max().flatMap(cluster.state.upload)?.ending == .copied)
        try cluster.apply(.setPeerStatus(lost, .up))
        try cluster.run(seconds: 20)
        #expect(cluster.holders(of: shard).count == 2)
    }

    @Test func drainingADeadPeerRebuildsItsFragmentsAndRecordsTheCause() throws {
        var (cluster, shard) = try converting(["2+1", "2+1"])
        let files = cluster.state.files(of: try #require(cluster.state.shard(shard)))
        let dead = files[1].copies[0].peer
        try cluster.apply(.setPeerStatus(dead, .down(since: .zero)))
        try cluster.apply(.drainPeer(dead))
        try cluster.run(seconds: 30)
        #expect(cluster.state.health(ofRoot: shard) == .healthy)
        #expect(cluster.state.why(shard)?.cause == PlacementCause(.drain, from: dead))
    }

    @Test func aFailedRepairWaitsAndThenTriesAnotherTarget() throws {
        var cluster = try RepairScenario(peerCount: 3)
        let shard = try cluster.add("a", replicas: 1)
        var targets: [PeerID] = []
        cluster.intervention = { action in
            guard case .send(_, let target, _) = action else { return nil }
            targets.append(target.peer)
            return targets.count > 1 ? nil : .failed(.init("disk error", target: target.peer))
        }
        try cluster.convert(shard, to: nil)
        try cluster.run(seconds: 60)
        #expect(targets.count == 1)
        try cluster.run(seconds: 60)
        #expect(Set(targets).count == 2)
        #expect(cluster.holders(of: shard).count == 2)
    }

    @Test func encodingRetriesAFailedTargetIfTheOthersAreOnTooFewHosts() throws {
        var cluster = try RepairScenario(peerCount: 4, hosts: ["x", "x", "y", "z"])
        let shard = try cluster.add("a", replicas: 1)
        let onlyPeerOfItsHost = cluster.peers[3]
        var attemptCount = 0
        cluster.intervention = { action in
            guard case .encode = action else { return nil }
            attemptCount += 1
            return attemptCount > 1 ? nil : .failed(.init("disk error", target: onlyPeerOfItsHost))
        }
        try cluster.convert(shard, to: "2+1")
        try cluster.run(seconds: 200)
        #expect(attemptCount == 2)
        #expect(cluster.state.shard(shard)?.isConverting == false)
    }

    @Test(arguments: [0, 1, 2])
    func theMostEndangeredShardIsRebuiltFirst(endangered: Int) throws {
        var cluster = try RepairScenario(peerCount: 4)
        let shards = try ["a", "b", "c"].map { try cluster.add($0, replicas: 3) }
        for shard in shards { try cluster.convert(shard, to: "2+2") }
        try cluster.run(seconds: 60)
        func damage(_ shard: CID, on peer: PeerID) throws -> CID {
            let fragments = cluster.state.shard(shard)?.codings.first?.fragments ?? []
            let found = fragments.first { cluster.holders(of: $0) == [peer] }
            let fragment = try #require(found)
            try cluster.apply(.markDamaged(peer, shard: fragment, generation: 0))
            return fragment
        }
        let damaged = try shards.map { try damage($0, on: cluster.peers[0]) }
        _ = try damage(shards[endangered], on: cluster.peers[1])
        cluster.actions = []
        try cluster.run(seconds: 20)
        #expect(cluster.startedJobs.first == .rebuild(damaged[endangered]))
        #expect(cluster.startedJobs.count == 4)
    }

    @Test(arguments: conversions)
    func aCrashAfterAnyActionOfAConversionCostsNoRedundancy(forms: [String?]) throws {
        let (start, cid) = try converting(forms)
        var undisturbed = start
        try undisturbed.run(seconds: 100)
        try #require(undisturbed.actions.count > 10)
        for crashPoint in 1...undisturbed.actions.count {
            var cluster = start
            cluster.crashPoint = crashPoint
            try cluster.run(seconds: 100)
            let shard = try #require(cluster.state.shard(cid))
            #expect(!shard.isConverting)
            #expect(shard.codings.first?.scheme.description == forms[1])
            #expect(cluster.leastStrength == 2)
            #expect(cluster.state.checkInvariants() == [])
        }
    }

    @Test(arguments: conversions)
    func theOldFormStaysUntilTheNewOneIsVerified(forms: [String?]) throws {
        var (cluster, cid) = try converting(forms)
        let before = try #require(cluster.state.shard(cid))
        cluster.intervention = { action in
            switch action {
            case .verify: return .failed(.init("wrong block"))
            case .inspect where forms[1] == nil: return .verified(isIntact: false)
            default: return nil
            }
        }
        try cluster.run(seconds: 200)
        let after = try #require(cluster.state.shard(cid))
        let code = after.redundancy.scheme.map(cluster.state.newCode)
        #expect(cluster.startedJobs.last == .retire(cid, keeping: code))
        #expect(before.copies.allSatisfy { after.copies.contains($0) })
        #expect(before.codings.allSatisfy { after.codings.contains($0) })
    }

    @Test func verificationReadsEveryFragment() throws {
        var (cluster, _) = try converting([nil, "3+1"])
        try cluster.run(seconds: 60)
        var sets: [[Int]] = []
        for case .verify(let sources) in cluster.actions {
            sets.append(sources.candidates.map(\.number))
        }
        #expect(sets == [[0, 1, 2], [1, 2, 3]])
    }
}
