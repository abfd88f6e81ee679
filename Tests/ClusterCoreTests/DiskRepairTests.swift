import Foundation
import Multiformats
import PeerRuntime
import Pinset
import Testing

@testable import ClusterCore

struct DiskRepairTests {
    /// One daemon whose first disk has failed and is being drained.
    private func degraded(diskCount: Int, shardCount: Int, erasure: String? = nil) throws
        -> (RepairScenario, disks: [PeerID])
    {
        var cluster = try RepairScenario(peerCount: 1)
        cluster.checksStrength = false
        let disks = try cluster.addDisks(diskCount)
        for number in 0..<shardCount {
            let shard = try cluster.add("\(number)", replicas: 2)
            if erasure != nil { try cluster.convert(shard, to: erasure) }
        }
        try cluster.run(seconds: 60)
        let fault = DiskFailure(.missing)
        try cluster.apply(.disk(.setFault(disks[0], by: cluster.peers[0], fault)))
        try cluster.apply(.disk(.setDraining(disks[0], true)))
        cluster.actions = []
        return (cluster, disks)
    }

    @Test func theOtherDisksRebuildALostOneConcurrently() throws {
        var (cluster, disks) = try degraded(diskCount: 6, shardCount: 60, erasure: "2+1")
        let missing = cluster.state.missingFiles(lost: [disks[0]])
        let held = try #require(cluster.state.peer(disks[0]))
        #expect(missing.fileCounts == [disks[0]: held.copyCount])
        #expect(missing.byteCount == held.copiesByteCount)
        let before = disks.dropFirst().compactMap { cluster.state.peer($0)?.copyCount }
        try cluster.run(seconds: 20)
        let after = disks.dropFirst().compactMap { cluster.state.peer($0)?.copyCount }
        #expect(cluster.state.missingFiles(lost: [disks[0]]) == MissingFiles())
        #expect(
            cluster.startedJobs.count { if case .rebuild = $0 { true } else { false } }
                == missing.fileCount)
        #expect(cluster.mostBusyCount >= 5)
        #expect(zip(before, after).allSatisfy { $0 < $1 })
        #expect(cluster.state.checkInvariants() == [])
    }

    @Test func aBatchOfRebuildsForADrainLeavesSpaceForUploads() throws {
        var cluster = try RepairScenario(peerCount: 4)
        for number in 0..<24 {
            try cluster.convert(cluster.add("\(number)", replicas: 2), to: "2+1")
        }
        try cluster.run(seconds: 60)
        for peer in cluster.state.holders {
            try cluster.apply(.setCapacity(peer.peer, byteCount: peer.usedByteCount * 100 / 80))
        }
        try cluster.apply(.setPeerStatus(cluster.peers[3], .down(since: .zero)))
        try cluster.apply(.drainPeer(cluster.peers[3]))
        cluster.actions = []
        try cluster.run(seconds: 60)
        #expect(!cluster.startedJobs.isEmpty)
        #expect(cluster.state.holders.allSatisfy { $0.spareByteCount >= 0 })
    }

    @Test func aLargeRepairReleasesTheStateBetweenItsSearches() throws {
        var (cluster, disks) = try degraded(diskCount: 4, shardCount: 100, erasure: "2+1")
        var workflow = RepairWorkflow(
            peer: cluster.peers[0], gracePeriod: .zero, timers: Timers(), movesData: true)
        for disk in disks.dropFirst() { workflow.open(disk) }
        let missing = cluster.state.missingFiles(lost: [disks[0]]).fileCount
        try #require(missing >= 64)

        #expect(workflow.tick(kept: [:], unreachable: [], in: cluster.state, at: .zero).isEmpty)
        #expect(workflow.scheduler.plans.plannedCount == missing)
        #expect(workflow.tickDelay < .seconds(1))
        #expect(workflow.tick(kept: [:], unreachable: [], in: cluster.state, at: .zero).count == 3)

        try cluster.run(seconds: 60)
        #expect(cluster.state.missingFiles(lost: [disks[0]]) == MissingFiles())
    }

    @Test func idleDisksShareTheirSearches() throws {
        let counts = try [2, 24].map { diskCount in
            var cluster = try RepairScenario(peerCount: 1)
            _ = try cluster.addDisks(diskCount)
            _ = try cluster.add("a", replicas: 2)
            try cluster.run(seconds: 60)
            return cluster.workflows[cluster.peers[0]]?.scheduler.searchCount ?? 0
        }
        #expect(counts[0] > 0 && counts[0] == counts[1])
    }

    @Test func aStuckDiskDelaysItsFragmentsByOneTurnAndNoOthers() throws {
        var (cluster, disks) = try degraded(diskCount: 6, shardCount: 60, erasure: "2+1")
        let total = cluster.state.missingFiles(lost: [disks[0]]).fileCount
        cluster.stuck = [disks[1]]
        try cluster.run(seconds: 20)
        #expect((1..<total / 2).contains(cluster.state.missingFiles(lost: [disks[0]]).fileCount))
        try cluster.run(seconds: 620)
        #expect(cluster.state.missingFiles(lost: [disks[0]]).fileCount == 0)
    }

    @Test func lossesAreReportedInBatches() throws {
        var cluster = try RepairScenario(peerCount: 1)
        let shards = try (0..<5).map { try cluster.add("\($0)", replicas: 1) }
        let commands = cluster.state.commands(
            markingDamaged: Dictionary(uniqueKeysWithValues: shards.map { ($0, 0) }),
            on: cluster.peers[0])
        #expect(commands.count == 1)
        for command in commands {
            #expect(try Command(decoding: command.encoded) == command)
            try cluster.apply(command)
        }
        #expect(cluster.state.copyFigures(of: cluster.peers[0]).damaged == 5)
    }

    @Test func theRateIsTheAverageOfFiveMinutesAndIgnoresNewLosses() {
        var progress = RepairProgress()
        func record(_ byteCount: Int, at seconds: Int) {
            var missing = MissingFiles()
            (missing.fileCount, missing.byteCount) = (byteCount / 100, byteCount)
            progress.record(missing, at: .seconds(seconds))
        }
        record(5000, at: 0)
        #expect(progress.remainingTime == nil)
        record(4000, at: 10)
        #expect(progress.bytesPerSecond == 100 && progress.remainingTime == .seconds(40))
        record(9000, at: 20)
        #expect(progress.bytesPerSecond == 50 && progress.remainingTime == .seconds(180))
        record(9000, at: 75)
        #expect(progress.remainingTime == nil)
        record(9000, at: 305)
        #expect(progress.bytesPerSecond == nil)
    }

    @Test func aScrubOfSeveralDisksEndsWithTheLastOne() {
        let times = (0..<4).map { Date(timeIntervalSince1970: Double($0)) }
        var done = ScrubRound(beganAt: times[1], endedAt: times[2], wholeCount: 2)
        var running = done
        running.add(ScrubRound(beganAt: times[0], damagedCount: 1))
        #expect(running == ScrubRound(beganAt: times[0], wholeCount: 2, damagedCount: 1))
        done.add(ScrubRound(beganAt: times[1], endedAt: times[3], wholeCount: 1))
        #expect(done == ScrubRound(beganAt: times[1], endedAt: times[3], wholeCount: 3))
    }
}
