import Multiformats
import ShardPlanner
import Testing

@testable import Pinset
@testable import Recovery

struct UnseenHolderTests {
    private func id(_ number: Int) throws -> PeerID {
        try PeerID(publicKey: Array(repeating: UInt8(number), count: 32))
    }

    /// Three servers had three disks each, and those that are seen have new IDs.
    @Test(arguments: [6, 7, 8], [nil, "rack"])
    func aCodeMeetsALockAlthoughDisksAreLate(seenCount: Int, zone: String?) throws {
        let recorded = try (0..<9).map {
            ClusterFact.Holder(id: try id($0), owner: try id(10 + $0 / 3), name: "d\($0)")
        }
        let sites = try (0..<seenCount).map {
            Site(peer: try id($0), zone: zone, host: "h\($0 / 3)", owner: try id(20 + $0 / 3))
        }
        let spread = Spread(sites: sites, failureDomain: .disk).including(recorded)
        let code = Redundancy.erasure(try ErasureScheme(parsing: "4+2"), minimumFragments: 6)
        #expect(Set(spread.sites.map(\.machine)).count == 3)
        #expect(spread.stronger(code, .replicas(min: 2, max: 2)) == code)
    }
}
