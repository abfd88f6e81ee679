import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import ShardStorage
@testable import StorageTestSupport

struct RootRecorderTests {
    private let tomorrow = LogTime(
        millisecondsSinceEpoch: LogTime.wallClock().millisecondsSinceEpoch + 86_400_000)

    /// The records of a peer that shares the state, but has received no upload and has no shard.
    private func bystander(of peer: RecordingPeer) throws -> (RootRecords, RootRecorder) {
        let roots = try RootRecords(
            dataDirectory: peer.fixture.directory + "/bystander", workers: peer.fixture.workers)
        let recorder = RootRecorder(
            peer: try PeerID(publicKey: [UInt8](repeating: 1, count: 32)), driver: peer.driver,
            roots: roots, log: Logger(label: "test"))
        return (roots, recorder)
    }

    private func names(in roots: RootRecords) throws -> [String] {
        try roots.loadAll().compactMap { $0.file.sequenced?.pin.record.options.name }.sorted()
    }

    @Test func everyPeerRecordsExistingAndNewRoots() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "pinned")
            let removed = try await peer.add("b", name: "removed")
            try await peer.perform(.removeRoot(removed, until: tomorrow))
            let (roots, recorder) = try bystander(of: peer)
            recorder.note(nil)
            try await recorder.refresh()
            #expect(try names(in: roots) == ["pinned", "removed"])

            let later = try await peer.add("c", name: "later")
            var changes = ChangeSet()
            changes.layouts = Set(try await peer.state().contentUploads(of: later))
            recorder.note(changes)
            try await recorder.refresh()
            #expect(try names(in: roots) == ["later", "pinned", "removed"])
        }
    }

    @Test func aDeletedRecordIsOverdueUntilItIsWrittenAgain() async throws {
        try await RecordingPeer.run { peer in
            try await peer.add("a", name: "kept")
            let directory = peer.fixture.directory + "/roots"
            try FileSystem.removeTree(directory)
            try await peer.recorder.noteDeletedFiles()
            await #expect(throws: IOError.self) { try await peer.recorder.refresh() }
            #expect(peer.recorder.overdue.count == 1)
            try FileSystem.makeDirectory(directory)
            try await peer.recorder.refresh()
            #expect(peer.recorder.overdue.count == 0)
            #expect(try names(in: peer.roots) == ["kept"])
        }
    }

    @Test func anIOErrorIsNotTakenForCorruption() async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a")
            let upload = try #require(try await peer.state().contentUploads(of: root).first)
            try await peer.perform(.unpin(root))
            // Reading a directory fails, whatever the user's permissions.
            let path = peer.roots.path(of: upload)
            try FileSystem.removeFile(path)
            try FileSystem.makeDirectory(path)
            try FileSystem.saveFile(path + "/entry", [])
            await #expect(throws: RebuildError.self) { try await peer.recorder.removeUnused() }
            #expect(peer.roots.contains(upload))
            #expect(throws: RebuildError.self) {
                try peer.roots.missing(from: PinsetState(), on: peer.join.peer, with: [])
            }

            try FileSystem.removeTree(path)
            try FileSystem.saveFile(path, Array("corrupt".utf8))
            try await peer.recorder.removeUnused()
            #expect(!peer.roots.contains(upload))
        }
    }

    @Test(arguments: [false, true])
    func theNewestIntactRecordOfAllPeersIsAdopted(isOwnCorrupt: Bool) async throws {
        try await RecordingPeer.run { peer in
            let root = try await peer.add("a", name: "old")
            try await peer.rename(root, to: "new")
            let (newer, recorder) = try bystander(of: peer)
            try await recorder.record(root)
            if isOwnCorrupt {
                for upload in newer.uploads { try FileSystem.saveFile(newer.path(of: upload), [1]) }
            }
            try newer.adoptNewer(in: peer.fixture.directory + "/roots")
            #expect(try names(in: newer) == [isOwnCorrupt ? "old" : "new"])
            guard !isOwnCorrupt else { return }
            try peer.roots.adoptNewer(in: peer.fixture.directory + "/bystander/roots")
            #expect(try names(in: peer.roots) == ["new"])
        }
    }

    @Test func aClusterBackupLosesOnlyItsElapsedDeadlines() async throws {
        try await RecordingPeer.run { peer in
            let later = LogTime(millisecondsSinceEpoch: tomorrow.millisecondsSinceEpoch + 1)
            let expired = try await peer.add("a", expireAt: tomorrow)
            let expiring = try await peer.add("b", expireAt: later)
            let removed = try await peer.add("c")
            #expect(try await peer.state().removedByteCount == 0)
            try await peer.perform(.removeRoot(removed, until: tomorrow))
            var state = try await peer.state()
            #expect(state.removedByteCount == 50)
            state.renewUndoWindows(elapsedAt: tomorrow)
            let revived = state.discardExpiries(elapsedAt: tomorrow).claims
            #expect(revived == Set(state.claims(on: expired).map(\.id)))
            #expect(state.allRemovedRoots.map(\.end) == [tomorrow.renewedUndoEnd])
            #expect(state.rootCount == 2 && !state.hasPins(expiringBy: tomorrow))
            #expect(state.root(expiring)?.options.expireAt == later)
            #expect(state.checkInvariants() == [])
        }
    }
}
