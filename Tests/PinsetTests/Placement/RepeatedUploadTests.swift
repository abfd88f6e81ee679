import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// A second upload of a coded shard leaves two copies of some fragments until repair drops one.
struct RepeatedUploadTests {
    /// Uploads several shards twice each, and counts those whose second upload gets a warning.
    private func warningCount(version: Int) throws -> Int {
        var cluster = try DatasetCluster(servers: "abc", disks: 6, version: version)
        return try (0..<12).count { number in
            try cluster.add("first \(number)", ["shard \(number)"], as: "8+4")
            try cluster.add("second \(number)", ["shard \(number)"], as: "8+4")
            return cluster.state.spreadWarning(ofRoot: Names.cid("second \(number)")) != nil
        }
    }

    @Test func duplicateFragmentsCauseNoWarning() throws {
        #expect(try warningCount(version: 8) == 0)
    }

    /// Peers of release 0.7.0 apply the same log until version 8 is active.
    @Test func version7KeepsItsChoiceAmongDuplicates() throws {
        #expect(try warningCount(version: 7) > 0)
    }

    @Test func droppingTheDuplicatesNeverLowersTheProtection() throws {
        var cluster = try DatasetCluster(servers: "abc", disks: 6)
        try cluster.add("first", ["s"], as: "8+4")
        try cluster.add("second", ["s"], as: "8+4")
        try #require(try cluster.holders("s").count > 13)
        try cluster.converge { state in
            let shard = state.shard(Names.cid("s"))
            #expect(shard.flatMap { state.toleratedFailures(of: $0, offline: []) }?.hosts == 1)
        }
        #expect(try cluster.spread("s") == [4, 4, 4])
    }
}
