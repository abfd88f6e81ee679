import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import ShardStorage
@testable import StorageTestSupport

struct LayerRecoveryTests {
    /// Runs with the flat version 1 and the stacked version 2 of `set`, both recorded.
    private func withTwoVersions(_ body: (RecordingPeer, _ second: CID) async throws -> Void)
        async throws
    {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "set", intent: RecordingPeer.intent)
            let second = try await peer.stack("b")
            try await peer.recorder.record(second)
            try await body(peer, second)
        }
    }

    private func remove(versions numbers: [Int], from peer: RecordingPeer) async throws {
        let state = try await peer.state()
        let dataset = try #require(state.dataset(named: "set", owner: nil))
        let ids = state.versions(of: dataset.id).filter {
            numbers.contains($0.version?.number ?? 0)
        }
        try await peer.perform(.catalog(.removeClaims(ids.map(\.id), until: nil, keeping: [])))
    }

    @Test func aStackIsRebuiltFromItsLayers() async throws {
        try await withTwoVersions { peer, second in
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(state.root(second)?.layout.layers.count == 2)
            #expect(rebuilt.savedPins == state.savedPins)
            #expect(rebuilt.shards(ofRoot: second)?.count == 2)
        }
    }

    @Test func aNewStackWritesOnlyItsOwnShardsAndRewritesNothing() async throws {
        try await withTwoVersions { peer, _ in
            let before = try peer.roots.loadAll().map(\.file)
            try await peer.restartedRecorder().record(try await peer.stack("c"))
            try await peer.recordAll()
            let added = try peer.roots.loadAll().map(\.file).filter { !before.contains($0) }
            #expect(added.map(\.shards.count).sorted() == [0, 1])
        }
    }

    @Test(arguments: [false, true])
    func aPrunedFlatVersionRemainsOnlyAsALayer(hasBackup: Bool) async throws {
        try await withTwoVersions { peer, second in
            let backup = hasBackup ? try await peer.state() : nil
            try await remove(versions: [1], from: peer)
            try await peer.recordAll()
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.allRoots.map(\.root) == [second])
            #expect(rebuilt.shards(ofRoot: second)?.count == 2)
        }
    }

    @Test(arguments: [false, true])
    func aReplacedLayerGoesOnlyAfterItsStackIsRewritten(isRestarted: Bool) async throws {
        try await withTwoVersions { peer, second in
            let layout = try #require(try await peer.state().root(second)).layout
            try await peer.compact([layout.layers[1]], in: layout.upload)
            let recorder = isRestarted ? peer.restartedRecorder() : peer.recorder
            try await recorder.remove([layout.layers[1]])
            #expect(!peer.roots.contains(layout.layers[1]))
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(rebuilt.root(second)?.layout == state.root(second)?.layout)
        }
    }

    @Test func aStackWithoutTheRecordOfALayerIsReported() async throws {
        try await withTwoVersions { peer, second in
            let layer = try #require(try await peer.state().root(second)).layout.layers[1]
            let rebuild = try await peer.rebuild(
                from: peer.roots.loadAll().filter { $0.file.upload != layer })
            #expect(
                rebuild.conflicts == [.layerMissing(layer, root: second, name: "set", draft: nil)])
            #expect(rebuild.state.rootCount == 1)
        }
    }

    @Test func removingEverythingLeavesNoRecord() async throws {
        try await withTwoVersions { peer, _ in
            try await peer.recorder.recordWrite(of: peer.write("x"))
            try await peer.perform(.catalog(.discardDraft(peer.draft("d").id)))
            try await remove(versions: [1, 2], from: peer)
            try await peer.recorder.removeUnused()
            #expect(peer.roots.uploads.isEmpty)
        }
    }

    @Test func oneFilePerWriteRebuildsADatasetThatHasOnlyADraft() async throws {
        try await RecordingPeer.run { peer in
            for content in ["x", "y"] {
                try await peer.recorder.recordWrite(of: peer.write(content))
            }
            #expect(peer.roots.uploads.count == 2)
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(rebuilt.allDrafts == state.allDrafts)
            #expect(rebuilt.datasets(limit: .max) == state.datasets(limit: .max))
            #expect(rebuilt.appliedIndex > state.appliedIndex)
        }
    }

    @Test func aRenameReachesTheRecordsOfADraft() async throws {
        try await RecordingPeer.run { peer in
            try await peer.recorder.recordWrite(of: peer.write("x"))
            let dataset = try await peer.draft("d").id.dataset
            try await peer.perform(.catalog(.renameDataset(dataset, "new")))
            try await peer.recorder.recordDrafts(of: dataset)
            #expect(try await peer.rebuilt().dataset(dataset)?.name == "new")
        }
    }

    @Test(arguments: [false, true])
    func committedWritesDoNotComeBackButLaterOnesDo(hasBackup: Bool) async throws {
        try await withTwoVersions { peer, _ in
            try await peer.recorder.recordWrite(of: peer.write("x"))
            let backup = hasBackup ? try await peer.state() : nil
            let third = try await peer.stack("c", committing: "d")
            try await peer.recorder.record(third)
            let later = try await peer.write("y")
            try await peer.recorder.recordWrite(of: later)
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.allDrafts.flatMap(\.writes).map(\.layers) == [[later]])
            #expect(rebuilt.shards(ofRoot: third)?.count == 4)
        }
    }

    @Test func aWriteIsErasedOnlyAfterTheVersionThatCommittedItIsRecorded() async throws {
        try await withTwoVersions { peer, _ in
            let upload = try await peer.write("x")
            try await peer.recorder.recordWrite(of: upload)
            let third = try await peer.stack("c", committing: "d")
            var changes = ChangeSet()
            changes.layouts = [upload.stackID]
            peer.recorder.note(changes)
            try await peer.recorder.refresh()
            #expect(try peer.roots.load(upload).layer?.write == nil)
            #expect(try await peer.rebuilt().root(third) != nil)
        }
    }

    @Test(arguments: [false, true])
    func aMergedWriteTakesThePlaceOfItsSources(areSourcesDeleted: Bool) async throws {
        try await RecordingPeer.run { peer in
            try await peer.recorder.recordWrite(of: peer.write("x"))
            let last = try await peer.write("y")
            try await peer.mergeWrites()
            if areSourcesDeleted {
                try await peer.recorder.removeUnused()
            } else {
                try await peer.recorder.recordWrite(of: last)
            }
            #expect(peer.roots.uploads.count == (areSourcesDeleted ? 1 : 2))
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(rebuilt.allDrafts == state.allDrafts)
        }
    }

    @Test(arguments: [false, true])
    func aWriteWithoutItsLayersIsLostOnlyIfItHasNoSuccessor(hasSuccessor: Bool) async throws {
        try await RecordingPeer.run { peer in
            try await peer.recorder.recordWrite(of: peer.writeWithPayload())
            let write = try await peer.draft("d").writes[0]
            let stale = try peer.roots.loadAll().filter { $0.file.layer?.write != nil }
            try await peer.compact(write.layers, in: write.id)
            try await peer.recordAll()
            let current = hasSuccessor ? try peer.roots.loadAll() : []
            let rebuild = try await peer.rebuild(from: current + stale)
            #expect(rebuild.conflicts.isEmpty == hasSuccessor, "\(rebuild.conflicts)")
            #expect(rebuild.state.allDrafts.count == (hasSuccessor ? 1 : 0))
        }
    }

    @Test func aCompactedWriteIsRecordedUnderItsNewID() async throws {
        try await RecordingPeer.run { peer in
            let upload = try await peer.write("x")
            try await peer.recorder.recordWrite(of: upload)
            try await peer.compact([upload], in: upload.stackID)
            try await peer.recorder.remove([upload.stackID])
            #expect(!peer.roots.contains(upload))
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(rebuilt.allDrafts == state.allDrafts)
        }
    }

    @Test func aFailedRecordFailsTheWrite() async throws {
        try await RecordingPeer.run { peer in
            let upload = try await peer.write("x")
            try FileSystem.removeTree(peer.fixture.directory + "/roots")
            await #expect(throws: IOError.self) { try await peer.recorder.recordWrite(of: upload) }
        }
    }

    @Test func aCurrentBackupKeepsItsStacksAndDrafts() async throws {
        try await withTwoVersions { peer, _ in
            try await peer.recorder.recordWrite(of: peer.write("x"))
            let backup = try await peer.state()
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.savedPins == backup.savedPins && rebuilt.allDrafts == backup.allDrafts)
            #expect(rebuilt.allLayers == backup.allLayers)
        }
    }

    @Test func aBackupSuppliesTheLayersAndWritesWhoseRecordsAreLost() async throws {
        try await withTwoVersions { peer, second in
            try await peer.write("x")
            let backup = try await peer.state()
            for id in peer.roots.uploads { try await peer.roots.remove(id) }
            try await peer.add("later", name: "other")
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.allDrafts == backup.allDrafts)
            #expect(rebuilt.root(second)?.layout == backup.root(second)?.layout)
        }
    }
}
