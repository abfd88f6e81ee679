import Logging
import Multiformats
import Pinset
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import ShardStorage
@testable import StorageTestSupport

/// A state that was recovered from a survivor which had not received the commit of an upload.
struct RecordedCommitsTests {
    /// - Parameter body: Receives that state, and the upload's record before and after the commit.
    private func withLaggingState(
        _ body: (inout PinsetState, _ before: RootRecordFile, _ after: RootRecordFile) throws ->
            Void
    ) async throws {
        try await RecordingPeer.run { peer in
            let options = try StoreFixture.options("set")
            let (id, shard) = try await peer.seal("content", options)
            var lagging = try await peer.state()
            let commit = UploadCommit(
                root: try StoreFixture.block("root").cid,
                clusterDAG: try ListNode.root(of: [shard.cid]), shardCount: 1, contentByteCount: 5)
            let before = RootRecordFile(
                upload: id, options: options, commit: commit,
                clusterNodes: try ListNode.blocks(for: [shard.cid]),
                shards: [.init(shard, generation: 0)])
            try await peer.perform(.commitUpload(id, commit))
            try await peer.recorder.record(commit.root)
            try body(&lagging, before, try peer.roots.load(id))
        }
    }

    private func apply(_ command: Command, to state: inout PinsetState) -> Refusal? {
        let index = state.appliedIndex.rawValue + 1
        return state.apply(
            command, requestID: RequestID(proposerIndex: state.appliedIndex, high: 0, low: index),
            logTime: state.logTime, logIndex: LogIndex(rawValue: index)
        ).0.refusal
    }

    @Test func aRecordedCommitIsRepeated() async throws {
        try await withLaggingState { state, before, after in
            #expect(state.commits(provenBy: [before]).isEmpty)
            let command = try #require(state.commits(provenBy: [after]).first)
            let refusal = apply(command, to: &state)
            #expect(refusal == nil)
            #expect(state.claims(on: after.commit.root).map(\.reference) == ["set@1"])
            #expect(state.items(missingFrom: after, as: after.upload).isEmpty)
            #expect(state.commits(provenBy: [after]).isEmpty)
        }
    }

    @Test func aStartRepeatsTheCommitsOfItsRecords() async throws {
        try await RecordingPeer.run { peer in
            let (id, shard) = try await peer.seal("content", try StoreFixture.options("set"))
            let commit = UploadCommit(
                root: try StoreFixture.block("root").cid,
                clusterDAG: try ListNode.root(of: [shard.cid]), shardCount: 1, contentByteCount: 5)
            var lost = try await peer.state()
            _ = apply(.commitUpload(id, commit), to: &lost)
            let record = try RootRecordFile(id, in: lost, on: peer.join.peer)
            try await peer.roots.write(try #require(record))
            try await PendingRecovery(driver: peer.driver, storage: peer.makeStorage())
                .repeatCommits(log: Logger(label: "test"))
            #expect(try await peer.state().claims(on: commit.root).map(\.reference) == ["set@1"])
        }
    }

    @Test func aCommittedUploadThatWasAbortedSinceIsReported() async throws {
        try await withLaggingState { state, before, after in
            let refusal = apply(.abortUpload(after.upload, reason: "its peer is lost"), to: &state)
            #expect(refusal == nil)
            #expect(state.items(missingFrom: after, as: after.upload).map(\.name) == ["set@1"])
            #expect(state.items(missingFrom: before, as: after.upload).isEmpty)
        }
    }
}
