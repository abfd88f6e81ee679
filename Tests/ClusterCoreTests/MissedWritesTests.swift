import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

struct MissedWritesTests {
    private func restore(_ survivor: PinsetState, from peer: RecordingPeer) throws -> MissedWrites?
    {
        try MissedWrites(of: survivor, in: peer.roots.loadAll().map(\.file))
    }

    private func expectSameData(_ restored: PinsetState, as state: PinsetState) throws {
        #expect(restored.appliedIndex == state.appliedIndex)
        var rows: [StateRow] = []
        restored.forEachRow { rows.append($0) }
        var loaded = try PinsetState(rows: rows)
        #expect(loaded.checkInvariants() == [])
        // The daemon aborts the uploads whose writes were merged into a restored one.
        _ = loaded.forgetOpenUploads()
        #expect(loaded.savedPins == state.savedPins && loaded.allDrafts == state.allDrafts)
        #expect(loaded.datasets(limit: .max) == state.datasets(limit: .max))
        #expect(loaded.shards(limit: .max).map(\.copies) == state.shards(limit: .max).map(\.copies))
    }

    @Test func everyEarlierStateOfTheLogIsCompleted() async throws {
        try await RecordingPeer.run { peer in
            let start = try await peer.state()
            try await peer.add("a", name: "set", intent: RecordingPeer.intent)
            try await peer.stack("b")
            for content in ["v", "w"] { try await peer.write(content) }
            try await peer.stack("c", committing: "d")
            for content in ["x", "y"] { try await peer.write(content) }
            try await peer.mergeWrites()
            try await peer.write("z")
            try await peer.recordAll()

            let state = try await peer.state()
            let missed = try #require(try restore(start, from: peer))
            #expect(missed.claims.map(\.reference) == ["set@1", "set@2", "set@3"])
            #expect(missed.drafts.map(\.id.name) == ["d"])
            var survivor = start
            let entries = try await peer.driver.store.archivedEntries(
                after: start.appliedIndex, limit: 1000)
            for entry in entries {
                try expectSameData(try #require(try restore(survivor, from: peer)).state, as: state)
                _ = survivor.apply(
                    try Command(decoding: entry.commandBytes), requestID: entry.requestID,
                    logTime: entry.time, logIndex: entry.index)
            }
            #expect(try restore(survivor, from: peer)?.claims == nil)
        }
    }

    @Test func aMissedClaimOnAKnownRootRevivesNoDeletedOne() async throws {
        try await RecordingPeer.run { peer in
            for number in 0..<11 {
                try await peer.add("a", name: "set\(number)", intent: RecordingPeer.intent)
            }
            let root = try StoreFixture.block("a").cid
            let deleted = try await peer.state().claims(on: root)[0].id
            try await peer.perform(.catalog(.removeClaims([deleted], until: nil, keeping: [])))
            let survivor = try await peer.state()
            try await peer.add("a", name: "later", intent: RecordingPeer.intent)
            let (missed, state) = (
                try #require(try restore(survivor, from: peer)), try await peer.state()
            )
            #expect(missed.state.claims(on: root) == state.claims(on: root))
            try expectSameData(missed.state, as: state)
        }
    }

    @Test func aReusedNameOmitsOnlyItsOwnDataset() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set", intent: RecordingPeer.intent)
            let survivor = try await peer.state()
            let id = try #require(survivor.dataset(named: "set", owner: nil)?.id)
            try await peer.perform(.catalog(.renameDataset(id, "old")))
            try await peer.add("b", name: "set", intent: RecordingPeer.intent)
            try await peer.add("c", name: "other", intent: RecordingPeer.intent)
            #expect(try restore(survivor, from: peer)?.claims.map(\.reference) == ["other@1"])
        }
    }

    /// Records of cluster version 3 do not say where the shards are.
    @Test func aDraftStaysIfItsCommitCannotBeRestored() async throws {
        try await RecordingPeer.run(version: 3) { peer in
            try await peer.add("a", name: "set", intent: RecordingPeer.intent)
            try await peer.write("x")
            let survivor = try await peer.state()
            try await peer.stack("b", committing: "d")
            try await peer.recordAll()
            let restored = try restore(survivor, from: peer)?.state ?? survivor
            #expect(restored.allDrafts == survivor.allDrafts && restored.rootCount == 1)
        }
    }

    @Test func theRecordsOfAnotherClusterAreRefused() async throws {
        try await RecordingPeer.run { own in
            try await own.add("a", name: "set")
            let survivor = try await own.state()
            try await RecordingPeer.run { other in
                for _ in 0..<20 { try await other.perform(.releaseShards) }
                try await other.add("b", name: "other")
                #expect(throws: RebuildError.self) { try restore(survivor, from: other) }
            }
        }
    }
}
