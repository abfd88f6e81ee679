import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct BackupRecoveryTests {
    @Test func uploadsThatWereOpenAreForgottenWithoutDroppingTheirFiles() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        try cluster.add("kept", ["k"])
        try cluster.add("deleted", ["d"])
        try cluster.run(.unpin(Names.cid("deleted")))
        let base = try cluster.add("base", ["b"])
        let upload = try cluster.open(DatasetCluster.redundancy("2+1"), base: base)
        try cluster.fill(upload, ["s"])
        try cluster.run(.reserveShard(upload, number: 1, byteCount: 100))
        try cluster.run(.unpin(Names.cid("base")))

        var state = cluster.state
        #expect(state.forgetOpenUploads().map(\.id) == [upload])
        #expect(state.checkInvariants() == [])
        #expect(!state.knows(upload) && !state.knows(base))
        #expect(state.shards(limit: .max).map(\.description.cid) == [Names.cid("k")])
        let drops = state.sortedPeers.flatMap { state.pendingDrops(of: $0) }
        #expect(drops.map(\.shard) == [Names.cid("d")])
    }
}
