import Multiformats
import SeededRandom
import Testing

@testable import ShardPlanner

/// Placement rules, one by one and as laws over random clusters.
struct AllocateTests {
    static let upload = UploadID(high: 1, low: 2)

    static func peer(_ number: Int) throws -> PeerID {
        try PeerID(publicKey: [UInt8](repeating: UInt8(number), count: 32))
    }

    private func request(
        _ byteCount: Int, min: Int = 1, max: Int = 1, allowed: [PeerID] = [],
        keeping: [PeerID] = [], excluding: [PeerID] = [], number: Int = 0,
        rules: Int = AllocationRules.hostsFirst
    ) throws -> AllocationRequest {
        AllocationRequest(
            upload: Self.upload, shardNumber: number, shardByteCount: byteCount,
            policy: try AllocationPolicy(
                replicationMin: min, replicationMax: max, userAllocations: allowed),
            keeping: keeping, excluding: excluding, atMilliseconds: 50_000, rulesVersion: rules)
    }

    private func capacity(
        _ number: Int, _ byteCount: Int, used: Int = 0, reserved: Int = 0, zone: String? = nil,
        host: String? = nil, state: PeerCapacity.State = .up
    ) throws -> PeerCapacity {
        PeerCapacity(
            peer: try Self.peer(number), capacityByteCount: byteCount, usedByteCount: used,
            reservedByteCount: reserved, zone: zone, host: host, state: state)
    }

    @Test func theLeastFullPeerAfterPlacementWinsNotTheRoomiest() throws {
        let peers = [
            try capacity(1, 1000, used: 500), try capacity(2, 100, used: 40),
            try capacity(3, 10_000, used: 5300),
        ]
        let decision = try allocate(request(10), among: peers)
        // With 10 more: 51 %, 50 %, 53.1 %; the third has the most free bytes by far.
        #expect(decision.chosen == [try Self.peer(2)])
        #expect(decision.verdicts[0].verdict == .fuller(fillPermille: 510, lastChosenPermille: 500))
        let large = try allocate(request(60), among: peers)
        #expect(large.chosen == [try Self.peer(3)], "56 % and 100 % against 53.6 %")
    }

    @Test func fillsAreComparedExactlyWhereDoublesCannot() throws {
        let huge = Int.max
        let peers = [
            try capacity(1, huge, used: huge / 2), try capacity(2, huge - 1, used: huge / 2 - 1),
        ]
        // (h/2 + 1) / h against (h/2) / (h - 1): they differ in the twentieth digit.
        #expect(try allocate(request(1), among: peers).chosen == [try Self.peer(2)])
    }

    @Test func copiesGoToDistinctZonesThenHostsBeforeFillCounts() throws {
        let peers = [
            try capacity(1, 1000, zone: "a", host: "x"),
            try capacity(2, 1000, zone: "a", host: "y"),
            try capacity(3, 1000, used: 900, zone: "b", host: "z"),
            try capacity(4, 1000, used: 1, zone: "a", host: "x"),
        ]
        let two = try allocate(request(10, min: 2, max: 2), among: peers)
        #expect(Set(two.chosen.map { zone($0, peers) }) == ["a", "b"])
        let three = try allocate(request(10, min: 3, max: 3), among: peers)
        #expect(Set(three.chosen.map { host($0, peers) }) == ["x", "y", "z"])
        let all = try allocate(request(10, min: 1, max: 9), among: peers)
        #expect(all.chosen.count == 4, "as far as possible")
    }

    @Test func verdictsSayWhyForEveryPeer() throws {
        let mebibyte = 1 << 20
        let peers = [
            try capacity(1, 1000 * mebibyte, zone: "a"),
            try capacity(2, 164 * mebibyte, reserved: 100 * mebibyte, zone: "b"),
            try capacity(3, 1000 * mebibyte, zone: "c", state: .draining),
            try capacity(4, 1000 * mebibyte, zone: "c", state: .down(sinceMilliseconds: 9000)),
            try capacity(5, 1000 * mebibyte, used: 500 * mebibyte, zone: "a"),
            try capacity(6, 1000 * mebibyte, used: 100 * mebibyte, zone: "d"),
            try capacity(7, 1000 * mebibyte, used: 300 * mebibyte, zone: "d"),
        ]
        let decision = try allocate(
            request(100 * mebibyte, min: 2, max: 2, excluding: [Self.peer(6)]), among: peers)
        let sentences = decision.verdicts.map(\.verdict.description)
        #expect(
            sentences == [
                "chosen for replica 1, 10.0 % full with this shard",
                "no space: needs 100 MiB, has 64 MiB after reservations",
                "draining", "down for 41 s", "zone a already used",
                "excluded after a failed transfer",
                "chosen for replica 2, 40.0 % full with this shard",
            ])
        #expect(
            decision.counts.description
                == "1 without enough space, 1 draining, 1 down, 1 excluded after a failure, 1 not needed"
        )
    }

    @Test func tooFewPeersIsAnErrorWithCountsAndTheLargestFreeSpace() throws {
        let peers = [
            try capacity(1, 100, used: 30), try capacity(2, 100, used: 60, reserved: 30),
            try capacity(3, 1000, state: .draining),
            try capacity(4, 1000, state: .down(sinceMilliseconds: 0)),
        ]
        let error = try #require(throws: AllocationError.self) {
            try allocate(request(60, min: 2, max: 3), among: peers)
        }
        guard case .tooFewPeersWithRoom(let shortfall) = error else {
            Issue.record("\(error)")
            return
        }
        #expect(shortfall.found == 1 && shortfall.required == 2)
        #expect(shortfall.largestFreeByteCount == 70)
        #expect(
            error.description
                == "shard of 60 bytes needs 2 servers or disks with enough free space, found 1 (others: 1 without enough space, "
                + "1 draining, 1 down; largest free space after reservations and "
                + "headroom: 70 bytes); delete data, add a server or a disk, or lower the redundancy"
        )
    }

    @Test func theMinimumIsEnoughWhenTheMaximumDoesNotFit() throws {
        let peers = [try capacity(1, 100), try capacity(2, 100), try capacity(3, 50)]
        #expect(try allocate(request(60, min: 1, max: 3), among: peers).chosen.count == 2)
    }

    @Test func everywhereMeansEveryPeerThatIsUpAndRefusesWhenOneLacksRoom() throws {
        var peers = [
            try capacity(1, 100), try capacity(2, 100), try capacity(3, 100, state: .draining),
        ]
        let everywhere = try request(60, min: -1, max: -1)
        #expect(try allocate(everywhere, among: peers).chosen == [Self.peer(1), Self.peer(2)])
        peers[1].usedByteCount = 50
        #expect(throws: AllocationError.self) { try allocate(everywhere, among: peers) }
        #expect(throws: AllocationError.self) { try allocate(everywhere, among: []) }
    }

    @Test(arguments: [(0, 0), (2, 1), (-1, 1), (1, -1), (-2, -2), (0, 3)])
    func senselessReplicationFactorsAreRefused(factors: (Int, Int)) {
        #expect(throws: AllocationPolicyError.self) {
            try AllocationPolicy(replicationMin: factors.0, replicationMax: factors.1)
        }
    }

    @Test func keptPeersCountFirstAndOccupyTheirZones() throws {
        let peers = [
            try capacity(1, 100, reserved: 100, zone: "a"), try capacity(2, 1000, zone: "a"),
            try capacity(3, 1000, used: 800, zone: "b"),
        ]
        let decision = try allocate(
            request(60, min: 2, max: 2, keeping: [Self.peer(1)]), among: peers)
        #expect(decision.chosen == [try Self.peer(1), try Self.peer(3)])
        #expect(decision.verdicts[0].verdict == .kept, "and needs no room")
    }

    @Test func tiesAreSpreadByRendezvousHash() throws {
        let peers = try (1...4).map { try capacity($0, 1000) }
        var counts: [PeerID: Int] = [:]
        for number in 0..<400 {
            let decision = try allocate(request(10, number: number), among: peers)
            counts[decision.chosen[0], default: 0] += 1
        }
        #expect(counts.count == 4)
        #expect(counts.values.allSatisfy { (60...140).contains($0) }, "\(counts)")
    }

    @Test func theRulesAreThoseOfTheirVersion() throws {
        // A change of these values changes where shards go in running clusters: raise
        // AllocationRules.newest and keep the old rules for states that have them.
        let peers = try (1...5).map { try capacity($0, 1000, used: 100, zone: $0 < 3 ? "a" : nil) }
        let decision = try allocate(request(10, min: 2, max: 3, rules: 1), among: peers)
        let weight = Rendezvous(upload: Self.upload, shardNumber: 0).weight(of: try Self.peer(1))
        #expect(String(weight, radix: 16) == Golden.weight)
        #expect(try decision.chosen == Golden.chosen.map(Self.peer))
        #expect(
            decision.inputDigest == hexadecimal(Golden.inputDigest))
    }

    @Test func peersWithoutAZoneShareOne() throws {
        let peers = [
            try capacity(1, 1000), try capacity(2, 1000),
            try capacity(3, 1000, used: 900, zone: "a"),
        ]
        let decision = try allocate(request(10, min: 2, max: 2), among: peers)
        #expect(decision.chosen.contains(try Self.peer(3)))
    }

    @Test(arguments: [(2, 100, 1), (3, 0, 1), (3, 100, 1000)])
    func aRefusedErasureCodedUploadIsNotDescribedAsReplicas(
        peerCount: Int, freeByteCount: Int, byteCount: Int
    ) throws {
        let peers = try [capacity(1, freeByteCount), capacity(2, 100), capacity(3, 100)]
        let policy = try AllocationPolicy(.erasure(ErasureScheme(parsing: "2+1")))
        let error = try #require(throws: AllocationError.self) {
            try checkRoom(
                for: byteCount, policy: policy, among: Array(peers.prefix(peerCount)),
                rulesVersion: AllocationRules.hostsFirst)
        }
        #expect(!error.description.contains("replica") && !error.description.contains("shard of"))
    }

    @Test func roomForAWholeUploadIsCheckedAgainstAllFreeSpace() throws {
        let peers = [try capacity(1, 100), try capacity(2, 100, used: 50), try capacity(3, 1000)]
        let twice = try AllocationPolicy(replicationMin: 2, replicationMax: 2)
        try checkRoom(
            for: 150, policy: twice, among: peers, rulesVersion: AllocationRules.hostsFirst)
        // 100 + 50 on the small peers, and one copy at most on the large one.
        #expect(
            throws: AllocationError.tooLittleRoom(
                neededByteCount: 151, copies: 2, freeByteCount: 301)
        ) {
            try checkRoom(
                for: 151, policy: twice, among: peers, rulesVersion: AllocationRules.hostsFirst)
        }
        #expect(throws: AllocationError.self) {
            try checkRoom(
                for: 1, policy: twice, among: [peers[0]], rulesVersion: AllocationRules.hostsFirst)
        }
        try checkRoom(
            for: 1000, policy: AllocationPolicy(), among: peers,
            rulesVersion: AllocationRules.hostsFirst)
    }

    // MARK: - Laws

    @Test(arguments: 0..<600 as Range<UInt64>)
    func lawsHoldInRandomClusters(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let peers = try (1...Int.random(in: 1...20, using: &random)).map { number in
            try randomPeer(number, &random)
        }
        let maximum = Int.random(in: 1...5, using: &random)
        let asked = try request(
            Int.random(in: 1...400, using: &random),
            min: Int.random(in: 1...maximum, using: &random), max: maximum,
            number: Int(seed), rules: 1 + Int(seed) % AllocationRules.newest)
        let eligible = peers.filter { $0.state == .up && $0.freeByteCount >= asked.shardByteCount }
        let shuffled = peers.shuffled(using: &random)
        do {
            let decision = try allocate(asked, among: peers)
            #expect(try allocate(asked, among: shuffled) == decision, "the order does not matter")
            #expect(Set(decision.chosen).count == decision.chosen.count)
            #expect(decision.chosen.count == min(maximum, eligible.count))
            #expect(Set(decision.chosen).isSubset(of: eligible.map(\.peer)))
            #expect(decision.verdicts.map(\.peer) == peers.map(\.peer).sorted())
            // Shares depart from the plain order.
            guard asked.rulesVersion <= AllocationRules.hostsFirst else { return }
            func domainCount(_ peers: [PeerCapacity]) -> Int {
                asked.rulesVersion == 1
                    ? Set(peers.map(\.zone)).count : Set(peers.map(\.machine)).count
            }
            let used = domainCount(peers.filter { decision.chosen.contains($0.peer) })
            #expect(used == min(decision.chosen.count, domainCount(eligible)))
            #expect(try naive(asked, eligible) == decision.chosen)
        } catch let error as AllocationError {
            #expect(eligible.count < asked.policy.replicationMin, "\(error)")
            #expect(throws: error) { try allocate(asked, among: shuffled) }
        }
    }

    /// The rules again, as plainly as they can be said: sort by all criteria, take the first.
    private func naive(
        _ request: AllocationRequest, _ eligible: [PeerCapacity]
    ) throws -> [PeerID] {
        var chosen: [PeerCapacity] = []
        var left = eligible
        while chosen.count < request.policy.replicationMax, !left.isEmpty {
            let ranked = left.sorted { left, right in
                let keys = [left, right].map { peer in
                    let inZone = chosen.count { $0.zone == peer.zone }
                    let onHost = peer.host == nil ? 0 : chosen.count { $0.host == peer.host }
                    return (
                        request.rulesVersion == 1 ? inZone : onHost,
                        request.rulesVersion == 1 ? onHost : inZone,
                        UInt128(
                            peer.usedByteCount + peer.reservedByteCount + request.shardByteCount),
                        UInt64.max
                            - Rendezvous(
                                upload: request.upload, shardNumber: request.shardNumber
                            ).weight(of: peer.peer)
                    )
                }
                let capacities = [left, right].map { UInt128($0.capacityByteCount) }
                return (keys[0].0, keys[0].1, keys[0].2 * capacities[1], keys[0].3)
                    < (keys[1].0, keys[1].1, keys[1].2 * capacities[0], keys[1].3)
            }
            chosen.append(ranked[0])
            left.removeAll { $0.peer == ranked[0].peer }
        }
        return chosen.map(\.peer)
    }

    private func randomPeer(
        _ number: Int, _ random: inout SeededGenerator
    ) throws -> PeerCapacity {
        let capacityByteCount = Int.random(in: 0...1000, using: &random)
        let states: [PeerCapacity.State] = [.up, .up, .up, .draining, .down(sinceMilliseconds: 1)]
        return try capacity(
            number, capacityByteCount, used: Int.random(in: 0...500, using: &random),
            reserved: Int.random(in: 0...300, using: &random),
            zone: [nil, "a", "b", "c"].randomElement(using: &random) ?? nil,
            host: [nil, "x", "y", "z"].randomElement(using: &random) ?? nil,
            state: states.randomElement(using: &random) ?? .up)
    }

    private func zone(_ peer: PeerID, _ peers: [PeerCapacity]) -> String? {
        peers.first { $0.peer == peer }?.zone
    }

    private func host(_ peer: PeerID, _ peers: [PeerCapacity]) -> String? {
        peers.first { $0.peer == peer }?.host
    }

    /// Computed by a Python program written from the RFC.
    private enum Golden {
        static let weight = "2729c4dbf1dcd8a0"
        static let chosen = [5, 2, 4]
        static let inputDigest =
            "e8e1f14f5428c8d4cc1d1fb04260b7a3081c846e04de8f588af80c0e4e6028dd"
    }
}
