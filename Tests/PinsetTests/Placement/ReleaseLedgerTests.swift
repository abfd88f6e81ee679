import Multiformats
import Testing

@testable import Pinset

/// A command that releases data without the guard is reported. `TestCluster`, the simulator and the
/// daemon's log pass that on, so it fails every test that runs the command.
struct ReleaseLedgerTests {
    private var cluster: DatasetCluster

    init() throws {
        cluster = try DatasetCluster(zones: "zzz", disks: 3, version: 10)
        try cluster.addVersion("flat", requesting: "4+2")
        try cluster.stack("stack", ["added"], on: "flat")
        for shard in ["first", "second"] { try cluster.write(shard, to: "draft") }
    }

    /// Runs the body of a command that, like any new one, has no exemption.
    private func findings(ofNewCommand body: (inout PinsetState) throws -> Void) rethrows
        -> [String]
    {
        var state = cluster.state
        state.releases = ReleaseLedger(for: .noteRecoveryFinish)
        try body(&state)
        return state.unguardedReleases
    }

    @Test func aWriteThatIsDroppedIsReported() throws {
        var draft = try #require(cluster.state.allDrafts.first)
        let dropped = draft.writes.removeFirst()
        #expect(findings { $0.save(draft) } == ["shards of \(dropped.id)"])
    }

    @Test(arguments: ["flat", "stack"])
    func aLayoutThatIsReleasedIsReported(root: String) throws {
        let layout = try cluster.layout(of: root)
        #expect(findings { _ = $0.releaseManifest(layout) } == ["shards of \(layout)"])
    }

    @Test func aShardThatIsTakenFromALayerIsReported() throws {
        let layer = cluster.writes[0].layers[0]
        #expect(findings { $0.vacate([Names.cid("first")], in: layer) } == ["shards of \(layer)"])
    }

    @Test func aFileThatIsDroppedIsReported() throws {
        let shard = try cluster.record("flat")
        let fragment = try #require(cluster.state.files(of: shard).last)
        let expected = ["a file of shard \(Names.cid("flat"))"]
        #expect(
            findings { $0.removeCopy(fragment.copies[0], of: fragment.description.cid) } == expected
        )
        #expect(findings { $0.deleteShard(fragment) } == expected)
        #expect(findings { $0.deleteShard(shard) } == expected)
    }

    @Test func aRefusalOfTheGuardClearsNothing() throws {
        let shard = try cluster.record("flat")
        let fragment = try #require(cluster.state.files(of: shard).last)
        let found = findings { state in
            let isAllowed = state.passGuard(shard) { $0.holder == fragment.copies[0].peer }
            #expect(!isAllowed)
            state.deleteShard(fragment)
        }
        #expect(found.count == 1)
    }

    @Test func theRemovalOfAWholeRootNeedsNoGuard() throws {
        #expect(try findings { _ = try $0.unpin(Names.cid("stack")) } == [])
    }
}
