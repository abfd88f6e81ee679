import ClusterCore
import DatasetEditing
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import EditService

@Suite(.serialized) struct DraftMergeTests {
    @Test func theWorkerKeepsWritesAndShardsFew() async throws {
        try await StandalonePeer.run(merges: true) { peer in
            for number in 0..<80 { try await peer.write("\(number)", at: "d/\(number)") }
            try await peer.wait { $0.allDrafts[0].writes.count < 16 && $0.allOpenUploads.isEmpty }
            #expect(try await peer.state().shardCount < 16)
            for number in 0..<80 { #expect(try await peer.text(at: "d/\(number)") == "\(number)") }
        }
    }

    @Test func aMergeDropsOverwrittenFilesAndKeepsRemovals() async throws {
        try await StandalonePeer.run { peer in
            for number in 0..<6 { try await peer.write(filler(number), at: "a") }
            try await peer.write("b", at: "b")
            try await peer.drafts.writer.write(
                StandalonePeer.request(removing: "b"), to: peer.destination())
            try await peer.mergeDrafts()
            let merged = try #require(try await peer.writes().first)
            #expect(merged.changeCount == 2)
            // The run and the last file.
            #expect(try await peer.state().layer(merged.layers[0])?.blockCount == 2)
            #expect(try await peer.text(at: "a") == filler(5))
            #expect(try await peer.text(at: "b") == nil)
        }
    }

    @Test func aMergeBorrowsLargeShardsAndCopiesSmallOnes() async throws {
        try await StandalonePeer.run { peer in
            let destination = try peer.destination(shardLimitByteCount: 16_000)
            for number in 0..<8 {
                let text = number == 3 ? filler(number) : "\(number)"
                try await peer.drafts.writer.write(
                    StandalonePeer.request(putting: text, at: "\(number)"), to: destination)
            }
            let large = try await peer.state().shardCIDs(ofUpload: peer.writes()[3].id)
            try await peer.mergeDrafts()
            let shards = try await peer.state().shardCIDs(ofUpload: peer.writes()[0].id)
            #expect(Array(shards.dropFirst()) == large)
            #expect(try await peer.text(at: "3") == filler(3))
            #expect(try await peer.text(at: "4") == "4")
        }
    }

    @Test func aReadSurvivesAMerge() async throws {
        try await StandalonePeer.run { peer in
            for number in 0..<8 { try await peer.write("\(number)", at: "\(number)") }
            let text = try await peer.drafts.reader.read(
                StandalonePeer.address(), linearizable: false
            ) { snapshot in
                try await peer.mergeDrafts()
                return try await snapshot.text(at: "0")
            }
            #expect(text == "0")
        }
    }

    @Test func anEmptiedInternalDraftDisappears() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write("part", at: "upload/1", in: ".parts")
            try await peer.drafts.writer.write(
                StandalonePeer.request(removing: "upload"), to: peer.destination(draft: ".parts"))
            try await peer.mergeDrafts(whenIdle: true)
            let state = try await peer.state()
            #expect(state.allDrafts.isEmpty && state.shardCount == 0)
        }
    }

    @Test func aTableNamesFilesWithoutHoldingThem() async throws {
        try await StandalonePeer.run { peer in
            for number in 0..<8 {
                var row = try StandalonePeer.request(putting: "\(number)", at: "\(number)")
                row.payload = .none
                try await peer.drafts.writer.write(row, to: peer.destination(draft: ".table"))
            }
            try await peer.mergeDrafts()
            #expect(try await peer.writes(in: ".table").map(\.changeCount) == [8])
        }
    }

    @Test func aWriterMergesWhenTheWorkerIsBehind() async throws {
        try await StandalonePeer.run { peer in
            for number in 0..<8 { try await peer.write("\(number)", at: "\(number)") }
            var machine = DraftWriteMachine(
                options: try peer.destination().options, crowdedWriteCount: 8)
            let state = try await peer.state()
            let merge = DraftMerge.due(in: state.allDrafts, of: state, at: state.logTime)[0]
            #expect(try machine.step(.start, in: state) == .merge(merge))
        }
    }

    @Test func aMergeOfFewWritesWaitsOnlyWhileTheDraftIsBusy() async throws {
        try await StandalonePeer.run { peer in
            for number in 1...32 {
                try await peer.write("\(number)", at: "\(number)")
                guard number >= 8 else { continue }
                let state = try await peer.state()
                let now = state.allDrafts[0].updatedAt
                let later = LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + 1000)
                let merge = DraftMerge.due(in: state.allDrafts, of: state, at: now)[0]
                #expect(merge.isPremature(in: state, at: now) == (number < 32))
                #expect(!merge.isPremature(in: state, at: later))
            }
        }
    }

    @Test func oneCommandConfirmsTheDropsOfSeveralShards() async throws {
        try await StandalonePeer.run { peer in
            for number in 0..<8 { try await peer.write("\(number)", at: "\(number)") }
            var state = try await peer.state()
            func apply(_ command: Command) throws {
                #expect(try Command(decoding: command.encoded) == command)
                _ = state.apply(
                    command, requestID: peer.peer.driver.makeRequestID(), logTime: state.logTime,
                    logIndex: LogIndex(rawValue: state.appliedIndex.rawValue + 1))
            }
            let id = peer.peer.commits.id
            let drops = try await peer.writes().flatMap(\.layers).flatMap(
                state.shardCIDs(ofUpload:)
            )
            .map { DroppedShard(shard: $0, generation: .max) }
            try apply(.catalog(.discardDraft(state.allDrafts[0].id)))
            #expect(state.peer(id)?.droppingByteCount != 0)
            try apply(.catalog(.confirmDrops(id, drops)))
            #expect(state.peer(id)?.droppingByteCount == 0 && state.checkInvariants().isEmpty)
        }
    }

    private func filler(_ number: Int) -> String { String(repeating: "\(number)", count: 10_000) }
}
