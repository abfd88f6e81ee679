import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore
@testable import Recovery
@testable import StorageTestSupport

struct StateRebuildTests {
    private let tomorrow = LogTime(
        millisecondsSinceEpoch: LogTime.wallClock().millisecondsSinceEpoch + 86_400_000)

    @Test func theNewestRecordsRestoreMergesUpdatesAndRemovals() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "old")
            try await peer.add("b", name: "new", expireAt: tomorrow)
            try await peer.add("a")
            try await peer.add("a", layout: 1)
            try await peer.rename(root, to: "new")
            try await peer.recorder.record(root)
            let removed = try await peer.add("c")
            try await peer.perform(.removeRoot(removed, until: tomorrow))
            try await peer.recorder.record(removed)
            try await peer.add("c", name: "added again")
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(state.root(root)?.retained.count == 1)
            #expect(rebuilt.savedPins == state.savedPins)
            #expect(rebuilt.appliedIndex > state.appliedIndex)
            #expect(rebuilt.clusterVersion == ClusterVersion.newest)
        }
    }

    @Test func aFailedWriteIsReportedAndRetried() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "old")
            let directory = peer.fixture.directory + "/roots"
            try FileSystem.rename(directory, to: directory + ".away")
            try await peer.rename(root, to: "new")
            await #expect(throws: IOError.self) { try await peer.recorder.record(root) }
            try FileSystem.rename(directory + ".away", to: directory)
            try await peer.recorder.refresh()
            let rebuilt = try await peer.rebuilt()
            #expect(rebuilt.root(root)?.options.name == "new")
        }
    }

    @Test(arguments: [false, true])
    func aCrashAfterAMergeLosesNeitherNameNorShards(isOldRecordDeleted: Bool) async throws {
        try await RecordingPeer.run { peer in
            let intent = AddIntent(
                isAdmin: true, setsReplicationMin: false, setsReplicationMax: false,
                hasOnlyReachableBlocks: true)
            let root = try await peer.add("a", name: "kept", intent: intent)
            try await peer.add("a", layout: 1, intent: intent, isAcknowledged: false)
            if isOldRecordDeleted { try await peer.recorder.removeUnused() }
            #expect(peer.roots.uploads.count == (isOldRecordDeleted ? 1 : 2))
            let (state, rebuilt) = (try await peer.state(), try await peer.rebuilt())
            #expect(rebuilt.root(root)?.options.name == "kept")
            #expect(rebuilt.root(root)?.clusterDAG == state.root(root)?.clusterDAG)
        }
    }

    @Test func aCompleteLayoutIsPreferredToANewerOneThatLacksShards() async throws {
        try await RecordingPeer.run { peer in
            let intent = AddIntent(
                isAdmin: true, setsReplicationMin: false, setsReplicationMax: false,
                hasOnlyReachableBlocks: true)
            let root = try await peer.add("a", intent: intent)
            let first = try #require(try await peer.state().root(root)).upload
            let present = try await peer.state().shardCIDs(ofUpload: first)
            try await peer.add("a", name: "newer", layout: 1, intent: intent)
            let rebuilt = try StateRebuild(
                peer.join, copies: present.map { ShardCopyID(shard: $0, generation: 0) },
                records: try peer.roots.loadAll(), at: .wallClock()
            ).state
            #expect(rebuilt.root(root)?.uploads == [first])
            #expect(rebuilt.root(root)?.options.name == "newer")
            #expect(rebuilt.health(ofRoot: root) == .healthy)
        }
    }

    @Test(arguments: [false, true])
    func elapsedDeadlinesAreNotRestored(hasBackup: Bool) async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", expireAt: tomorrow)
            let removed = try await peer.add("b")
            try await peer.perform(.removeRoot(removed, until: tomorrow))
            try await peer.recorder.record(removed)
            let state = try await peer.state()
            let rebuilt = try await peer.rebuilt(backup: hasBackup ? state : nil, at: tomorrow)
            #expect(rebuilt.allRemovedRoots.count == 1)
            #expect(rebuilt.rootCount + rebuilt.allRemovedRoots.count == 2)
            #expect(!rebuilt.hasPins(expiringBy: tomorrow))
        }
    }

    @Test(arguments: [3, ClusterVersion.newest])
    func aCurrentBackupKeepsItsPinsTokensAndUploads(version: Int) async throws {
        try await RecordingPeer.run(version: version) { peer in
            try await peer.perform(.removeRoot(try await peer.add("a"), until: tomorrow))
            try await peer.perform(.addToken(TokenRecord("secret", scopes: [.read])))
            try await peer.perform(
                .openUpload(UploadID(high: 2, low: 2), try StoreFixture.options("open")))
            let backup = try await peer.state()
            let rebuilt = try await peer.rebuilt(backup: backup)
            #expect(rebuilt.savedPins == backup.savedPins && rebuilt.allTokens == backup.allTokens)
            #expect(rebuilt.upload(UploadID(high: 2, low: 2))?.isOpen == true)
        }
    }

    @Test(arguments: [1, 2, 3])
    func anOlderBackupIsCombinedWithNewerRecords(version: Int) async throws {
        try await RecordingPeer.run(version: version) { peer in
            try await peer.add("a", name: "old")
            let deleted = try await peer.add("b")
            let unrecorded = try await peer.add("c", name: "only in the backup")
            try await peer.perform(.addToken(TokenRecord("secret", scopes: [.read])))
            let backup = try await peer.state()
            try await peer.add("a", name: "new")
            try await peer.add("d", name: "later")
            try await peer.perform(.unpin(deleted))
            try await peer.recorder.removeUnused()
            for upload in backup.contentUploads(of: unrecorded) {
                try await peer.roots.remove(upload)
            }
            let rebuilt = try await peer.rebuilt(backup: backup)
            let names = rebuilt.allRoots.map(\.options.name).sorted()
            #expect(names == ["later", "new", "only in the backup"])
            #expect(rebuilt.allTokens == backup.allTokens)
        }
    }
}
