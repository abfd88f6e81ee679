import EtcdClient
import Multiformats
import PeerRuntime
import SeededRandom
import Testing

@testable import EtcdSupervisor
@testable import LogTestSupport
@testable import Pinset

/// Who votes, one step after the other, over an etcd that is a list.
@Suite(.serialized) struct VoterPlanTests {
    /// What etcd and the cluster are, as the plan sees them; steps change it as etcd would.
    private struct World {
        var members: [EtcdMember] = []
        var candidates: [VoterCandidate] = []
        var nextID: UInt64 = 2
        /// The member that leads.
        var own: UInt64 = 1

        /// A founder whose member leads, and others that run none yet.
        init(peers: Int) throws {
            for number in 1...peers { try join(UInt8(number)) }
            members = [Self.member(1, of: candidates[0], isLearner: false)]
        }

        static func member(
            _ id: UInt64, of candidate: VoterCandidate, isLearner: Bool
        ) -> EtcdMember {
            EtcdMember(
                id: id, name: candidate.peer.description, peerURLs: [candidate.peerURL],
                clientURLs: [], isLearner: isLearner)
        }

        mutating func join(_ number: UInt8) throws {
            candidates.append(
                VoterCandidate(
                    peer: try Sample.peer(number), peerURL: "https://peer\(number)",
                    site: VoterSite(host: "peer\(number)")))
        }

        mutating func leave(_ number: Int) throws {
            let peer = try Sample.peer(UInt8(number))
            candidates.removeAll { $0.peer == peer }
        }

        mutating func setUp(_ number: Int, _ isUp: Bool) throws {
            let peer = try Sample.peer(UInt8(number))
            for index in candidates.indices where candidates[index].peer == peer {
                candidates[index].status = isUp ? .up : .down
            }
        }

        var next: VoterStep? {
            VoterPlan.next(members: members, candidates: candidates, own: own)
        }

        mutating func perform(_ step: VoterStep) {
            switch step {
            case .addLearner(let candidate):
                members.append(Self.member(nextID, of: candidate, isLearner: true))
                nextID += 1
            case .promote(let member):
                for index in members.indices where members[index].id == member.id {
                    members[index].isLearner = false
                }
            case .remove(let member): members.removeAll { $0.id == member.id }
            case .handOver(let member): own = member.id
            }
        }

        /// Steps until there is none, with the number of voters after each.
        mutating func settle() throws -> [Int] {
            var counts: [Int] = []
            while let step = next {
                perform(step)
                counts.append(voterCount)
                try #require(counts.count < 50, "it does not end")
                #expect(members.count(where: \.isLearner) <= 1)
                #expect(members.contains { $0.id == own }, "who decides removed itself")
            }
            return counts
        }

        /// The candidates that have a member.
        var voterIndexes: [Int] {
            candidates.indices.filter {
                members.flatMap(\.peerURLs).contains(candidates[$0].peerURL)
            }
        }

        var voterCount: Int { members.count { !$0.isLearner } }
    }

    /// Its member has votes under the old address, and would never come up under the new one.
    @Test func aSoleVoterWhoseAddressChangedIsNotAddedAgain() throws {
        var world = try World(peers: 3)
        world.candidates[0].peerURL = "https://elsewhere"
        #expect(world.next == .addLearner(world.candidates[1]))
    }

    @Test(arguments: [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (9, 5)])
    func votersAreOneThreeOrFive(peers: Int, voters: Int) throws {
        var world = try World(peers: peers)
        _ = try world.settle()
        #expect(world.voterCount == voters)
    }

    @Test func twoVotersAreLeftAtOnce() throws {
        var world = try World(peers: 3)
        // Learner, voter, learner, voter.
        #expect(try world.settle() == [1, 2, 2, 3])
    }

    @Test func aSecondPeerGetsNoVoteWhileTheThirdIsDown() throws {
        var world = try World(peers: 3)
        try world.setUp(3, false)
        #expect(try world.settle() == [])
        try world.setUp(3, true)
        #expect(try world.settle().last == 3)
    }

    @Test func whoOnlySaysToBeWhereAVoterIsTakesNoVote() throws {
        var world = try World(peers: 3)
        _ = try world.settle()
        // Before the others in their order.
        try world.join(0)
        world.candidates[3].peerURL = world.candidates[1].peerURL
        #expect(world.next == nil)
    }

    @Test func aLearnerThatGoesMakesRoomForAnother() throws {
        var world = try World(peers: 4)
        let first = try #require(world.next)
        world.perform(first)
        guard case .addLearner(let candidate) = first else {
            Issue.record("\(first)")
            return
        }
        let index = try #require(world.candidates.firstIndex(of: candidate))
        world.candidates[index].status = .down
        _ = try world.settle()
        #expect(world.voterCount == 3)
        #expect(!world.members.contains { $0.peerURLs == [candidate.peerURL] })
    }

    @Test func aVoterThatIsDownKeepsItsVoteDuringTheGracePeriod() throws {
        var world = try World(peers: 4)
        _ = try world.settle()
        let voter = world.members[1].name
        var number = 1
        while try Sample.peer(UInt8(number)).description != voter { number += 1 }
        try world.setUp(number, false)
        #expect(try world.settle() == [])
        try world.leave(number)
        // Removed, and the one without a vote in its place.
        #expect(try world.settle() == [2, 2, 3])
    }

    @Test func whenPeersAreRemovedTheRestIsOddAgain() throws {
        var world = try World(peers: 3)
        _ = try world.settle()
        try world.leave(3)
        #expect(try world.settle() == [2, 1])
    }

    @Test(arguments: [(2, 1), (3, 1), (4, 3), (6, 5)])
    func whoDecidesAndLeavesIsRemovedByTheOneItHasLead(peers: Int, voters: Int) throws {
        var world = try World(peers: peers)
        _ = try world.settle()
        try world.leave(1)
        _ = try world.settle()
        #expect(!world.members.contains { $0.id == 1 })
        #expect(world.voterCount == voters)
        #expect(world.voterCount == world.members.count)
    }

    @Test func oneThatDoesNotAnswerOrIsDrainedLeadsOnlyWhereNobodyElseCan() throws {
        var world = try World(peers: 3)
        _ = try world.settle()
        try world.leave(1)
        let heirs = world.members.filter { $0.id != 1 }
        func heir(passing passed: Set<UInt64>) -> VoterStep? {
            VoterPlan.next(
                members: world.members, candidates: world.candidates, own: 1, passing: passed)
        }
        #expect(heir(passing: []) == .handOver(heirs[0]))
        #expect(heir(passing: [heirs[0].id]) == .handOver(heirs[1]))
        for index in world.candidates.indices
        where heirs[0].peerURLs.contains(world.candidates[index].peerURL) {
            world.candidates[index].status = .down
        }
        #expect(heir(passing: []) == .handOver(heirs[1]))
        #expect(heir(passing: [heirs[1].id]) == .handOver(heirs[0]))
    }

    /// A voter may go only where the rest has a quorum: with one down, that one has to go first.
    @Test func aStrayThatIsStillNeededHindersNoOtherStep() throws {
        var world = try World(peers: 3)
        _ = try world.settle()
        let leaving = try #require(world.members.first { $0.id == 2 })
        world.candidates.removeAll { leaving.peerURLs.contains($0.peerURL) }
        let dead = try #require(world.candidates.last)
        world.candidates[1].status = .down
        #expect(world.next == .remove(leaving))
        let other = VoterPlan.next(
            members: world.members, candidates: world.candidates, own: 1, passing: [2])
        let member = world.members.first { $0.peerURLs.contains(dead.peerURL) }
        #expect(other == member.map(VoterStep.remove))
    }

    /// Each character is the host or the zone of one peer. The first peer leads.
    private func makeWorld(hosts: String, zones: String = "", labeled: Bool = true) throws -> World
    {
        var world = try World(peers: hosts.count)
        for (index, host) in hosts.enumerated() {
            world.candidates[index].site = VoterSite(
                host: String(host), zone: zones.dropFirst(index).first.map(String.init),
                countsOnce: labeled)
        }
        return world
    }

    private func voterHosts(_ world: World) -> String {
        world.voterIndexes.map { world.candidates[$0].site.host }.sorted().joined()
    }

    private func voterZones(_ world: World) -> String {
        world.voterIndexes.compactMap { world.candidates[$0].site.zone }.sorted().joined()
    }

    @Test(arguments: [
        ("aabc", "abc"), ("aaabc", "abc"), ("aabbcc", "abc"), ("aabbccddee", "abcde"),
        ("aaaa", "aaa"), ("aaaaa", "aaaaa"), ("aaabb", "aaabb"),
    ])
    func aLabeledHostCountsOnceAmongThreeOrMore(hosts: String, expected: String) throws {
        var world = try makeWorld(hosts: hosts)
        _ = try world.settle()
        #expect(voterHosts(world) == expected)
    }

    @Test func peersWithoutLabelsCountSeparatelyUntilTheyGetLabels() throws {
        var world = try makeWorld(hosts: "aaaabbc", labeled: false)
        _ = try world.settle()
        #expect(voterHosts(world) == "aabbc")
        for index in world.candidates.indices { world.candidates[index].site.countsOnce = true }
        #expect(try world.settle() == [4, 3])
        #expect(voterHosts(world) == "abc")
    }

    @Test func hostsThatAreDownDoNotGiveTheOthersASecondVote() throws {
        var world = try makeWorld(hosts: "aaabcde")
        for number in [6, 7] { try world.setUp(number, false) }
        _ = try world.settle()
        #expect(voterHosts(world) == "abc")
    }

    @Test(arguments: [
        ("abcd", "xxyz", "xyz"), ("abcde", "xxxyz", "xyz"), ("abcdefg", "xxxxyyz", "xxyyz"),
    ])
    func votersSpreadOverZones(hosts: String, zones: String, expected: String) throws {
        var world = try makeWorld(hosts: hosts, zones: zones)
        _ = try world.settle()
        #expect(voterZones(world) == expected)
    }

    @Test func aVoteMovesToANewZone() throws {
        var world = try makeWorld(hosts: "abc", zones: "xxy")
        _ = try world.settle()
        try world.join(4)
        world.candidates[3].site.zone = "z"
        #expect(try world.settle() == [3, 4, 3])
        #expect(voterZones(world) == "xyz")
    }

    @Test func aLostVoterIsReplacedByAnotherPeerOfItsHost() throws {
        var world = try makeWorld(hosts: "aabbcc")
        _ = try world.settle()
        let lost = try #require(world.voterIndexes.last)
        world.candidates[lost].status = .lost
        #expect(try world.settle() == [2, 2, 3])
        #expect(voterHosts(world) == "abc" && !world.voterIndexes.contains(lost))
        world.candidates[lost].status = .up
        #expect(world.next == nil)
    }

    @Test func aLostHostKeepsItsVoteIfTheOtherHostsAlreadyVote() throws {
        var world = try makeWorld(hosts: "aabbcc")
        _ = try world.settle()
        for index in [4, 5] { world.candidates[index].status = .lost }
        #expect(world.next == nil)
    }

    @Test func aLostVoterIsNotRemovedForACandidateWhoseLearnerFailed() throws {
        var world = try World(peers: 4)
        world.candidates[3].failureCount = 1
        _ = try world.settle()
        world.candidates[2].status = .lost
        #expect(world.next == nil)
    }

    @Test func aLostVoterIsRemovedOnlyIfTheRestRespond() throws {
        var world = try World(peers: 4)
        _ = try world.settle()
        world.candidates[world.voterIndexes[2]].status = .lost
        let step = try #require(world.next)
        for responds in [true, false] {
            var responses = Dictionary(
                uniqueKeysWithValues: world.members.map { ($0.id, responds) })
            responses[world.own] = true
            let decision = VoterPlan.decide(
                members: world.members, candidates: world.candidates, own: world.own,
                responses: responses)
            #expect(decision == (responds ? .take(step) : .wait))
        }
    }

    @Test func twoVotersAreReplacedOnlyOnceBothAreLost() throws {
        var world = try World(peers: 7)
        _ = try world.settle()
        let dead = Array(world.voterIndexes.suffix(2))
        world.candidates[dead[0]].status = .lost
        world.candidates[dead[1]].status = .down
        #expect(world.next == nil)
        world.candidates[dead[1]].status = .lost
        #expect(try world.settle() == [4, 3, 3, 4, 4, 5])
    }

    @Test(arguments: 0..<3)
    func aDemotedVoterLeavesAfterItsSuccessorVotes(position: Int) throws {
        var world = try makeWorld(hosts: "aabbcc")
        _ = try world.settle()
        let demoted = world.voterIndexes[position]
        world.candidates[demoted].isDemoted = true
        #expect(try world.settle().min() == 3)
        #expect(voterHosts(world) == "abc" && !world.voterIndexes.contains(demoted))
    }

    @Test func aDemotedVoterWaitsForASuccessorThatIsDown() throws {
        var world = try World(peers: 4)
        try world.setUp(4, false)
        _ = try world.settle()
        world.candidates[2].isDemoted = true
        #expect(world.next == nil)
        try world.setUp(4, true)
        #expect(try world.settle() == [3, 4, 3])
    }

    @Test func demotingAllButOnePeerLeavesOneVoter() throws {
        var world = try makeWorld(hosts: "aaa")
        _ = try world.settle()
        for index in [0, 1] { world.candidates[index].isDemoted = true }
        _ = try world.settle()
        #expect(world.voterIndexes == [2])
        try world.leave(3)
        _ = try world.settle()
        #expect(world.voterIndexes.count == 1)
    }

    @Test func aVoteMovesToANewHostOnlyWhileAllVotersAreUp() throws {
        var world = try makeWorld(hosts: "aab")
        _ = try world.settle()
        try world.join(4)
        world.candidates[3].site.host = "c"
        try world.setUp(3, false)
        #expect(world.next == nil)
        try world.setUp(3, true)
        #expect(try world.settle() == [3, 4, 3])
        #expect(voterHosts(world) == "abc")
    }

    @Test func noneOfThreeOrMoreHostsKeepsAMajority() throws {
        var random = SeededGenerator(seed: 11)
        for _ in 0..<100 {
            var world = try makeWorld(hosts: "0")
            for number in 2...8 {
                try world.join(UInt8(number))
                world.candidates[number - 1].site.host = String(random.next() % 4)
                _ = try world.settle()
                guard Set(world.candidates.map(\.site.host)).count >= 3 else { continue }
                for votes in Dictionary(grouping: voterHosts(world), by: { $0 }).values {
                    #expect(votes.count * 2 < world.voterCount)
                }
            }
        }
    }

    @Test func theHostDefaultsToTheAdvertisedOne() throws {
        var peer = PeerRecord(
            PeerJoin(
                peer: try Sample.peer(1), name: "", addresses: ["10.0.0.1:9096"], zone: "x",
                storageID: .random(), capacityByteCount: 1))
        #expect(
            VoterSite(peer) == VoterSite(host: "10.0.0.1", zone: "x", countsOnce: false))
        peer.host = "a"
        #expect(VoterSite(peer) == VoterSite(host: "a", zone: "x"))
    }

    @Test(arguments: [1, 2])
    func aFailedCandidateIsRetriedFirstIfNeededAndSkippedOtherwise(index: Int) throws {
        var world = try World(peers: 3)
        world.candidates[index].failureCount = 1
        let failed = world.candidates[index]
        #expect(world.next == .addLearner(failed))
        try world.join(4)
        #expect(try world.settle().last == 3)
        #expect(!world.members.contains { $0.peerURLs == [failed.peerURL] })
    }

    @Test func everyOrderOfJoiningAndLeavingEndsWell() throws {
        var random = SeededGenerator(seed: 7)
        for _ in 0..<300 {
            var world = try World(peers: 1)
            var present: Set<UInt8> = [1]
            for _ in 0..<20 {
                let number = UInt8(1 + random.next() % 7)
                switch random.next() % 4 {
                case 0 where !present.contains(number):
                    try world.join(number)
                    present.insert(number)
                case 1 where present.contains(number) && present.count > 1:
                    try world.leave(Int(number))
                    present.remove(number)
                case 2: try world.setUp(Int(number), random.next().isMultiple(of: 2))
                default: if let step = world.next { world.perform(step) }
                }
            }
            for number in present { try world.setUp(Int(number), true) }
            _ = try world.settle()
            #expect(world.voterCount == VoterPlan.wantedCount(candidates: present.count))
            #expect(world.voterCount == world.members.count)
        }
    }
}
