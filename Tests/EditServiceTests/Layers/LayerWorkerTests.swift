import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

@Suite struct LayerWorkerTests {
    private static let files = "abcdefghijklmnop"

    @Test func aMergeChangesOnlyTheLayersOfTheNewestVersion() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            try await dataset.add(Self.files, storing: Self.files)
            var roots: [CID] = []
            for name in ["w", "x", "y", "z"] {
                roots.append(try await dataset.add(Self.files + name, storing: name))
            }
            let (newest, before) = (roots[3], try await dataset.layout(of: roots[3]))
            try await dataset.run(Self.merger(on: host, interval: .milliseconds(5))) {
                $0.root(newest)?.layout.layers.count == 2
            }
            #expect(try await dataset.layout(of: newest).clusterDAG == before.clusterDAG)
            #expect(try await dataset.read(newest) == Self.files + "z")
            #expect(try await dataset.layout(of: roots[2]).layers == Array(before.layers.prefix(4)))
        }
    }

    @Test func aMergeListsTheReadableOneOfTwoCopies() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            try await dataset.lose("a", of: first)
            for name in ["x", "y"] { try await dataset.add("abcd" + name, storing: "bcd" + name) }
            let newest = try await dataset.add("abcdz", storing: "abz")
            try await dataset.run(Self.merger(on: host, interval: .seconds(3600))) {
                $0.root(newest)?.layout.layers.count == 1
            }
            #expect(try await dataset.read(newest) == "abcdz")
        }
    }

    @Test func aLostShardIsRemovedOnlyFromVersionsThatDoNotNeedIt() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcdefgh", storing: "abcdefgh")
            let needing = try await dataset.add("aefgh", storing: "")
            try await dataset.lose("a", of: first)
            let healed = try await dataset.add("aefghx", storing: "ax")
            let before = try await dataset.layout(of: needing)
            try await dataset.run(Self.remover(on: host)) { $0.health(ofRoot: healed) == .healthy }
            #expect(try await dataset.read(healed) == "aefghx")
            #expect(try await dataset.layout(of: needing) == before)
        }
    }

    @Test func aLostLayerWithoutAnIndexIsRemoved() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            try await dataset.add("abcd", storing: "abcd")
            let lost = try await dataset.add("abcdx", storing: "x")
            let newest = try await dataset.add("abcdy", storing: "y")
            try await dataset.lose("x", of: lost)
            try await dataset.run(Self.remover(on: host)) { $0.health(ofRoot: newest) == .healthy }
            #expect(try await dataset.layout(of: newest).layers.count == 2)
            #expect(try await dataset.read(newest) == "abcdy")
        }
    }

    @Test func aSubtreeOfOneStackDoesNotVouchForAStackWithoutItsLayer() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            try await dataset.add("abcd", storing: "abcd")
            let root = try await dataset.add("abcdx", storing: "x")
            let layers = try await dataset.layout(of: root).layers
            let walk = CompletenessWalk(unreadable: [], reader: host.reader)
            #expect(try await walk.isComplete(root, layers: layers))
            #expect(try await !walk.isComplete(root, layers: [layers[1]]))
        }
    }

    @Test func aStackThatNeedsALostShardIsExaminedOnce() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcd", storing: "abcd")
            try await dataset.add("abcdx", storing: "x")
            try await dataset.lose("a", of: first)
            let state = try await host.state()
            var machine = LostShardMachine(coordinator: host.peer.id)
            guard case .examine(let candidates, _) = machine.next(in: state) else {
                Issue.record("the stack is not examined")
                return
            }
            for candidate in candidates { machine.record(candidate.stack, isComplete: false) }
            machine.beginPass()
            #expect(machine.next(in: state) == nil)
        }
    }

    private static func merger(on host: StandalonePeer, interval: Duration) -> LayerMerger {
        LayerMerger(host.peer.commits, reader: host.reader, interval: interval)
    }

    private static func remover(on host: StandalonePeer) -> LostShardRemover {
        LostShardRemover(
            host.peer.commits, reader: host.reader, budget: RepairBudget(bytesPerSecond: nil),
            interval: .milliseconds(5))
    }
}
