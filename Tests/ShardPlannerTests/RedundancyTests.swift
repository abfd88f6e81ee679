import Multiformats
import Testing

@testable import ShardPlanner

struct RedundancyTests {
    @Test(arguments: [
        "", "4", "4+", "+2", "1+2", "4+0", "4+-1", "31+2", "4+2+1", "9223372036854775807+1",
    ])
    func invalidCodesAreRejected(text: String) {
        #expect(throws: AllocationPolicyError.erasureScheme(text)) {
            try ErasureScheme(parsing: text)
        }
    }

    @Test(arguments: [4, 7])
    func theMinimumLiesAboveTheDataFragments(minimum: Int) throws {
        let scheme = try ErasureScheme(parsing: "4 2")
        #expect(throws: AllocationPolicyError.minimumFragments(minimum, scheme)) {
            try AllocationPolicy(.erasure(scheme, minimumFragments: minimum))
        }
    }

    /// Peers list the users of a shard in different orders after a restart.
    @Test func theStrictestRedundancyDoesNotDependOnOrder() throws {
        var all: [Redundancy] = [(1, 1), (1, 4), (3, 3), (-1, -1)].map {
            .replicas(min: $0.0, max: $0.1)
        }
        for text in ["2+1", "2+2", "4+2", "4+3"] {
            let scheme = try ErasureScheme(parsing: text)
            all += [.erasure(scheme), .erasure(scheme, minimumFragments: scheme.dataCount + 1)]
        }
        for first in all {
            for second in all {
                let both = first.stricter(than: second)
                try both.validate()
                #expect(both.targetStrength == max(first.targetStrength, second.targetStrength))
                for third in all {
                    #expect(
                        both.stricter(than: third)
                            == third.stricter(than: second).stricter(than: first))
                }
            }
        }
    }

    @Test func fragmentsFillUnequalPeersAndNeverShareAHost() throws {
        let sizes = [500, 500, 900, 700, 400, 300]
        var peers = try sizes.indices.map {
            PeerCapacity(
                peer: try AllocateTests.peer($0), capacityByteCount: sizes[$0],
                host: $0 < 2 ? "shared" : nil)
        }
        let policy = try AllocationPolicy(.erasure(ErasureScheme(parsing: "2+1")))
        try checkRoom(
            for: 2200, policy: policy, among: peers, rulesVersion: AllocationRules.hostsFirst)
        #expect(throws: AllocationError.self) {
            try checkRoom(
                for: 2202, policy: policy, among: peers, rulesVersion: AllocationRules.hostsFirst)
        }
        // 108 shards use 98 % of all space.
        for number in 0..<108 {
            let request = AllocationRequest(
                upload: AllocateTests.upload, shardNumber: number, shardByteCount: 10,
                policy: policy, rulesVersion: AllocationRules.hostsFirst)
            let chosen = try allocate(request, among: peers).chosen
            let indices = peers.indices.filter { chosen.contains(peers[$0].peer) }
            #expect(Set(indices.map { peers[$0].machine }).count == 3)
            for index in indices { peers[index].usedByteCount += 10 }
        }
    }
}
