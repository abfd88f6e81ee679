import Multiformats
import Testing

@testable import ShardPlanner

struct SpreadTests {
    private let everywhere = Redundancy.replicas(min: -1, max: -1)

    private func spread(servers: Int, disks: Int) throws -> Spread {
        let sites = try (0..<servers * disks).map { number in
            Site(
                peer: try PeerID(publicKey: [UInt8](repeating: UInt8(number), count: 32)),
                zone: nil, host: "h\(number / disks)",
                owner: try PeerID(
                    publicKey: [UInt8](repeating: UInt8(100 + number / disks), count: 32)))
        }
        return Spread(sites: sites, failureDomain: .disk)
    }

    @Test func aReplicaOnEveryPeerIsOnlyOneOnASingleServer() throws {
        let spread = try spread(servers: 1, disks: 6)
        let coded = Redundancy.erasure(try ErasureScheme(parsing: "4+2"), minimumFragments: 5)
        for other in [.replicas(min: 1, max: 3), coded] {
            #expect(!spread.isAtLeastAsStrong(everywhere, as: other))
            #expect(spread.isAtLeastAsStrong(spread.stronger(everywhere, other), as: other))
            #expect(!spread.stricter(everywhere, than: other).isEverywhere)
        }
    }

    @Test func aReplicaOnEveryPeerCountsTheServers() throws {
        let spread = try spread(servers: 3, disks: 2)
        #expect(spread.isAtLeastAsStrong(everywhere, as: .replicas(min: 1, max: 3)))
        #expect(!spread.isAtLeastAsStrong(everywhere, as: .replicas(min: 1, max: 4)))
    }
}
