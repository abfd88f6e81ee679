import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// A second upload of a coded shard leaves two copies of some fragments until repair drops one.
struct RepeatedUploadTests {
    @Test(arguments: [5, 6, 8])
    func duplicateFragmentsDoNotLowerTheReportedProtection(disks: Int) throws {
        var cluster = try DatasetCluster(servers: "abc", disks: disks, version: 8)
        var duplicateCount = 0
        for number in 0..<20 {
            let shard = "shard \(number)"
            try cluster.add("first \(number)", [shard], as: "8+4")
            try cluster.add("second \(number)", [shard], as: "8+4")
            duplicateCount += try cluster.holders(shard).count - 12
            #expect(cluster.state.spreadWarning(ofRoot: Names.cid("second \(number)")) == nil)

            func expectSurvivalOfOneHost(in state: PinsetState) {
                let tolerance = state.shard(Names.cid(shard)).flatMap {
                    state.toleratedFailures(of: $0, offline: [])
                }
                #expect(tolerance?.hosts == 1)
            }
            expectSurvivalOfOneHost(in: cluster.state)
            try cluster.converge(afterEachStep: expectSurvivalOfOneHost)
            #expect(try cluster.spread(shard) == [4, 4, 4])
        }
        #expect(duplicateCount >= 40)
    }
}
