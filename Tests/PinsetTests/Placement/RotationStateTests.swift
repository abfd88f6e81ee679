import Testing

@testable import Pinset

struct RotationStateTests {
    private let added = RotationState(old: "a", new: "b", usesNew: false)
    private let used = RotationState(old: "a", new: "b", usesNew: true)

    private func steps(_ before: RotationState?, _ after: RotationState?) -> [String] {
        RotationState.steps(from: before, to: after).map { "\($0.verb) \($0.secret)" }
    }

    @Test func eachChangeNamesTheCommandsThatLeadToIt() {
        #expect(steps(nil, added) == ["add b"])
        #expect(steps(added, used) == ["use b"])
        #expect(steps(used, nil) == ["drop a"])
        #expect(steps(used, added) == ["use a"])
        #expect(steps(added, nil) == ["drop b"])
        #expect(steps(nil, used) == ["add b", "use b"])
        let next = RotationState(old: "b", new: "c", usesNew: false)
        #expect(steps(used, next) == ["drop a", "add c"])
        #expect(steps(used, used).isEmpty)
    }

    @Test func theCommandAndTheRecordSurviveEncoding() throws {
        var cluster = try DatasetCluster(hosts: "xy")
        let peer = cluster.state.members[0].peer
        for rotation in [used, nil] {
            let command = Command.setRotation(peer, rotation)
            #expect(try Command(decoding: command.encoded) == command)
            try cluster.run(command)
            let record = try #require(cluster.state.peer(peer))
            #expect(try PeerRecord(peer, rowValue: record.rowValue).rotation == rotation)
        }
    }
}
