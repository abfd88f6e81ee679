import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct ClusterVersionTests {
    @Test func activationNeedsTheCurrentMembersAndIsPermanent() {
        var cluster = TestCluster(version: 1)
        cluster.add(TestAdd())
        cluster.run(.activateVersion(2, members: [Names.peer("a")]))
        let update = cluster.update(by: .admin) { $0.name = "new" }
        #expect(cluster.state.clusterVersion == 1 && update.refusal != nil)
        for version in [2, 1] {
            cluster.run(.activateVersion(version, members: cluster.state.sortedPeers))
        }
        #expect(cluster.state.clusterVersion == 2)
    }

    @Test func version1EntriesStillReplaceAPin() throws {
        var cluster = TestCluster(version: 1)
        cluster.add(TestAdd(name: "survey", min: 2))
        cluster.add(TestAdd(caller: .bob, shards: ["t"]))
        let pin = try cluster.record()
        #expect(pin.options.name.isEmpty && pin.owner == "bob" && pin.addedIndex == nil)
        #expect(cluster.holders(of: "s").isEmpty)
    }

    @Test func aVersion1CommitAfterActivationOnlyAddsRedundancy() throws {
        var cluster = TestCluster(version: 2)
        cluster.add(TestAdd(name: "survey", min: 2))
        let id = cluster.prepare(TestAdd()).id
        cluster.run(.commitUpload(id, TestCluster.commit("r", ["s"])))
        let pin = try cluster.record()
        #expect(pin.upload == id && pin.options.policy.replicationMin == 2)
    }

    @Test func resettingTheTimeUndoesAClockJumpAndKeepsDeadlines() throws {
        var cluster = TestCluster(version: 2)
        let now = cluster.state.logTime
        cluster.clockLead = 5 * 86_400_000
        cluster.add(TestAdd(lifetime: 10_000))
        let deadline = try cluster.record().options.expireAt
        cluster.clockLead = 0
        cluster.run(.resetTime(to: now))
        cluster.add(TestAdd(root: "later", lifetime: 10_000))
        let pin = try cluster.record()
        #expect(pin.pinnedAt == now && pin.options.expireAt == deadline)
        cluster.run(
            .expirePins(at: LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + 60_000)))
        #expect(cluster.state.allRoots.map(\.root) == [pin.root])
    }

    @Test func newCommandsAreEncodedAsVersion2() throws {
        var cluster = TestCluster(version: 2)
        let (id, commit) = cluster.prepare(TestAdd(min: 2))
        let commands: [Command] = [
            .commitUpload(id, commit), .activateVersion(2, members: [Names.peer("a")]),
            .updatePin(commit.root, PinChange(), by: .bob), .releaseReplacedLayouts(commit.root),
            .resetTime(to: .zero),
        ]
        for command in commands {
            #expect(command.encoded[1] == 2)
            #expect(try Command(decoding: command.encoded) == command)
        }
    }
}
