import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// Which new uploads an outage of some peers would stop.
struct OutageTests {
    private func refused(
        by cluster: DatasetCluster, without stopped: String, offline: String = "",
        default redundancy: String
    ) throws -> [RefusedUploads] {
        cluster.state.uploads(
            refusedWithout: Set(DatasetCluster.peers(stopped)),
            offline: Set(DatasetCluster.peers(offline)),
            default: try AllocationPolicy(DatasetCluster.redundancy(redundancy)))
    }

    @Test func aCodeNeedsOnePeerOfEachHost() throws {
        let cluster = try DatasetCluster(hosts: "xxyyzz")
        #expect(try refused(by: cluster, without: "ace", default: "2+1").isEmpty)
        #expect(try refused(by: cluster, without: "ef", default: "2").isEmpty)
        #expect(try refused(by: cluster, without: "ef", default: "2+1").map(\.isDefault) == [true])
        #expect(try refused(by: cluster, without: "e", offline: "f", default: "2+1").count == 1)
    }

    @Test func aServerTakesItsDisksWithIt() throws {
        let cluster = try DatasetCluster(servers: "abc", disks: 4)
        #expect(try refused(by: cluster, without: "c", default: "4+2").isEmpty)
        #expect(try refused(by: cluster, without: "c", default: "8+4").count == 1)
    }

    @Test func datasetsAreGroupedByTheirOwnPolicy() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        for (name, redundancy) in [("one", "3"), ("two", "2"), ("three", "3")] {
            try cluster.addVersion(name, to: name, requesting: redundancy)
        }
        let found = try refused(by: cluster, without: "c", default: "1")
        #expect(found.map(\.datasets) == [["one", "three"]])
        #expect(found.map(\.isDefault) == [false])
    }

    @Test func aPolicyThatIsAlreadyRefusedIsNotBlamedOnTheOutage() throws {
        var cluster = try DatasetCluster(hosts: "xyz")
        try cluster.stop(DatasetCluster.peers("c"))
        #expect(try refused(by: cluster, without: "c", default: "3").isEmpty)
    }
}
