import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct DiskSetPlacementTests {
    @Test func setsAreUsedOnlyWhereCombinationsAreMany() {
        #expect(DiskSets.count(diskCount: 12, fileCount: 6) == nil)
        #expect(DiskSets.count(diskCount: 36, fileCount: 2) == nil)
        #expect(DiskSets.count(diskCount: 36, fileCount: 12) == 256)
        #expect(DiskSets.count(diskCount: 480, fileCount: 12) == 2048)
    }

    @Test(arguments: [false, true])
    func shardsUseABoundedNumberOfEvenlySpreadSets(isServerDown: Bool) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 8) { ($0 % 4 + 1) << 40 }
        if isServerDown { try cluster.stop([Names.peer("c")]) }
        var planner = cluster.state.planner
        let policy = try AllocationPolicy(DatasetCluster.redundancy("4+2"))
        var sets: Set<Set<PeerID>> = []
        for number in 0..<800 {
            // With equal sizes, the per-disk rule would repeat itself too.
            let size = (1 << 20) + number * 7919 % 1000 * (1 << 20)
            let chosen = try planner.place(
                Names.upload("u"), number: number, fileByteCount: size, policy: policy)
            sets.insert(Set(chosen))
        }
        #expect((50...256).contains(sets.count))
        let spreads = sets.map {
            Dictionary(grouping: $0, by: cluster.state.owner).values.map(\.count)
        }
        #expect(Set(spreads) == [isServerDown ? [3, 3] : [2, 2, 2]])
    }

    @Test func aDecisionForASetCanBeReplayedAndExplained() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 8)
        let id = try cluster.open(DatasetCluster.redundancy("4+2"))
        let before = cluster.state
        try cluster.run(.reserveShard(id, number: 0, byteCount: 100_000))
        let decision = try #require(cluster.state.reservation(id, number: 0)).decision
        let replayed = try before.replay(decision)
        #expect(replayed.chosen == decision.chosen)
        #expect(replayed.verdicts.count { $0.verdict == .outsideSet } == 18)
    }

    @Test func aLostDiskIsRebuiltByManyOthersWithoutSplittingItsSets() throws {
        var cluster = try DatasetCluster(servers: "a", disks: 16)
        try cluster.add("r", (0..<160).map(String.init), as: "4+2")
        let lost = DatasetCluster.disk("a1")
        try cluster.setFault(.missing, of: lost)
        let state = cluster.state
        let search = RepairSearch(by: Set(state.holders.map(\.peer)), lost: [lost], limit: .max)
        let work = state.fragmentsToRebuild(search)
        #expect(work.count >= 10)
        var targets: [Set<PeerID>: [PeerID]] = [:]
        for (target, repairs) in work {
            for repair in repairs {
                let set = Set(state.fragments(of: repair.coding).flatMap(\.copies).map(\.peer))
                targets[set, default: []].append(target)
            }
        }
        #expect(targets.values.contains { $0.count > 1 })
        #expect(targets.values.allSatisfy { Set($0).count == 1 })
    }
}
