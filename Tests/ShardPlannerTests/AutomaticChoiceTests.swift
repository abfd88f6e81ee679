import Multiformats
import Testing

@testable import ShardPlanner

struct AutomaticChoiceTests {
    /// In the order of preference, as data files and total files.
    private static let forms = [(1, 2), (2, 4), (4, 8), (4, 6), (8, 12)]

    /// - Parameter servers: The capacities of each server's disks.
    private static func choice(
        _ servers: [[Int]], in domain: FailureDomain = .disk, zoneCount: Int = 1
    ) throws -> AutomaticChoice {
        let holders = try servers.enumerated().flatMap { server, capacities in
            try capacities.enumerated().map { disk, capacity in
                let site = Site(
                    peer: try AllocateTests.peer(20 * server + disk),
                    zone: "z\(server % zoneCount)", host: "h\(server)",
                    owner: try AllocateTests.peer(200 + server))
                return AutomaticChoice.Holder(site: site, capacityByteCount: capacity)
            }
        }
        return AutomaticChoice(among: holders, in: domain)
    }

    private static func uniform(_ servers: Int, _ disks: Int) throws -> AutomaticChoice {
        try choice(Array(repeating: Array(repeating: 100, count: disks), count: servers))
    }

    @Test(arguments: [
        (1, 1, "1 replica"), (1, 2, "2 replicas"), (1, 4, "erasure 2+2"), (1, 12, "erasure 8+4"),
        (2, 1, "2 replicas"), (3, 1, "2 replicas"), (2, 12, "erasure 4+4"), (3, 4, "erasure 4+2"),
        (3, 12, "erasure 8+4"), (6, 1, "erasure 4+2"),
    ])
    func equalServersGetTheDocumentedChoice(servers: Int, disks: Int, expected: String) throws {
        let redundancy = try Self.uniform(servers, disks).redundancy
        #expect(redundancy.description == expected)
        #expect(redundancy.isAutomatic)
    }

    /// The oracle counts: a form survives a server if no server needs more files than are spare.
    @Test(arguments: FailureDomain.allCases, [1, 3])
    func everyClusterOfUpToSixServersGetsTheLastSuitableForm(domain: FailureDomain, zoneCount: Int)
        throws
    {
        for diskCounts in Self.clusters(of: [1, 2, 3, 4, 6, 12], upTo: 6) {
            let servers = diskCounts.map { Array(repeating: 1200 / $0, count: $0) }
            let choice = try Self.choice(servers, in: domain, zoneCount: zoneCount)
            let suitable = Self.forms.last { data, total in
                let places = diskCounts.map { data > 1 && domain == .host ? 1 : $0 }
                let remaining = places.reduce(0, +) - (places.count > 1 ? places.max() ?? 0 : 1)
                let usable = places.map { places.count > 1 ? min($0, total - data) : $0 }
                return usable.reduce(0, +) >= total && remaining > data
            }
            let expected = suitable ?? (1, diskCounts == [1] ? 1 : 2)
            let found = choice.redundancy
            #expect(
                (found.scheme?.dataCount ?? 1, found.targetFileCount) == expected, "\(diskCounts)")
            #expect((choice.tolerance.disks > 0) == (diskCounts != [1]), "\(diskCounts)")
            #expect((choice.tolerance.hosts > 0) == (diskCounts.count > 1), "\(diskCounts)")
            #expect(choice.verdict(on: found) == .sufficient, "\(diskCounts)")
        }
    }

    @Test(arguments: [
        ([[2000, 100]], "1 replica", 1), ([[2000, 500]], "2 replicas", 0),
        ([[2000, 2000, 2000, 100]], "2 replicas", 0),
        ([[2000, 2000], [100, 100]], "2 replicas", 2),
        ([[2000, 100, 90]], "1 replica", 2),
        ([[2000] + Array(repeating: 400, count: 11)], "erasure 8+4", 0),
    ])
    func smallHoldersAreIgnoredAndNamedIfTheyWouldProtect(
        servers: [[Int]], expected: String, namedCount: Int
    ) throws {
        let choice = try Self.choice(servers)
        #expect(choice.redundancy.description == expected)
        #expect(choice.ignored.count == namedCount)
    }

    @Test func onlyAChoiceThatAddsProtectionAndLosesNoneReplacesAnother() throws {
        let wide = try Self.uniform(1, 12).redundancy
        #expect(try Self.uniform(1, 2).verdict(on: .unprotected) == .outgrown)
        #expect(try Self.uniform(3, 12).verdict(on: .automatic(.replicas(2))) == .sufficient)
        #expect(try Self.uniform(2, 12).verdict(on: wide) == .outgrown)
        #expect(try Self.uniform(3, 12).verdict(on: wide) == .sufficient)
        let unequal = try Self.choice([12, 4].map { Array(repeating: 100, count: $0) })
        #expect(unequal.verdict(on: wide) == .incomparable)
    }

    @Test func theStoredFactorsTellAllRedundanciesApart() throws {
        let code = try ErasureScheme(parsing: "4+2")
        let all: [Redundancy] = [
            .unprotected, .singleReplica, .replicas(min: 2, max: 2), .automatic(.replicas(2)),
            .replicas(min: -1, max: -1), .erasure(code), .erasure(code, minimumFragments: 5),
            .automatic(.erasure(code)),
        ]
        #expect(all.map { Redundancy(storedFactors: $0.storedFactors, scheme: $0.scheme) } == all)
    }

    /// Every multiset of these sizes.
    private static func clusters(of sizes: [Int], upTo count: Int) -> [[Int]] {
        guard count > 0 else { return [] }
        return sizes.indices.flatMap { index in
            ([[]] + clusters(of: Array(sizes[index...]), upTo: count - 1)).map {
                [sizes[index]] + $0
            }
        }
    }
}
