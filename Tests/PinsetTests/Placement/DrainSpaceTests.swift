import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Three servers with three disks each. Every disk has six fragments, and is 75% full.
struct DrainSpaceTests {
    private var cluster: DatasetCluster
    private let c = Names.peer("c")

    init() throws {
        cluster = try DatasetCluster(servers: "abc", disks: 3)
        try cluster.add("r", (0..<9).map { "s\($0)" }, as: "4+2")
        try resize(toPercentFull: 75)
    }

    private mutating func resize(toPercentFull percent: Int) throws {
        for disk in cluster.state.holders {
            try cluster.run(.setCapacity(disk.peer, byteCount: disk.usedByteCount * 100 / percent))
        }
    }

    @Test mutating func aDrainThatCannotFinishIsKnownBeforeItMovesAFile() throws {
        #expect(!cluster.state.canDrain([c]) && cluster.state.drainShortfallByteCount == 0)
        try cluster.run(.drainPeer(c))
        #expect(cluster.state.drainShortfallByteCount > 0)
        try resize(toPercentFull: 30)
        #expect(cluster.state.canDrain([c]) && cluster.state.drainShortfallByteCount == 0)
    }

    @Test(arguments: [false, true])
    mutating func aDrainMakesNoDiskNearlyFull(isDown: Bool) throws {
        if isDown { try cluster.stop([c]) }
        try cluster.run(.drainPeer(c))
        let fragment = try #require(
            cluster.state.shards.map(\.value).first { file in
                file.fragmentOf != nil
                    && file.copies.contains { cluster.state.owner(of: $0.peer) == c }
            })
        try resize(toPercentFull: 60)
        #expect(!cluster.state.peersWithSpace(for: fragment).isEmpty)
        try resize(toPercentFull: 80)
        #expect(
            cluster.state.holders.contains { $0.freeByteCount > fragment.description.fileByteCount }
        )
        #expect(cluster.state.peersWithSpace(for: fragment).isEmpty)
    }
}
