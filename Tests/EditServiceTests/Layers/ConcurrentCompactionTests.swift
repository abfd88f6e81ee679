import DatasetEditing
import EditService
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

@Suite struct ConcurrentCompactionTests {
    /// Runs a pass of `compact --all`, and lets a test act before each action.
    private static func compact(
        on host: StandalonePeer, before interleave: (CompactionMachine.Action) async throws -> Void
    ) async throws -> CompactionMachine.Totals {
        try await host.runCompaction(.init(purgesAll: true), before: interleave).totals
    }

    /// A dataset whose only version does not need the file `a`.
    private static func datasetWithGarbage(on host: StandalonePeer) async throws
        -> (StackedDataset, root: CID)
    {
        let dataset = StackedDataset(host: host)
        let first = try await dataset.add("abcd", storing: "abcd")
        let second = try await dataset.add("bcdx", storing: "x")
        try await dataset.delete(first)
        return (dataset, second)
    }

    private static func open(_ options: UploadOptions, on host: StandalonePeer) async throws
        -> ShardedWriter
    {
        let plan = CommitMachine.Plan(upload: .random(), options: options)
        let writer = ShardedWriter(plan, in: host.peer.commits, log: host.peer.log)
        try await writer.open()
        return writer
    }

    @Test func aRoundCompletesAlthoughEachStepIsFollowedByAnEdit() async throws {
        try await StandalonePeer.run { host in
            let (dataset, _) = try await Self.datasetWithGarbage(on: host)
            var names = "efghijklmnopqrstuvw"[...]
            var versions: [CID: String] = [:]
            let totals = try await Self.compact(on: host) { _ in
                let state = try await host.state()
                let record = try #require(state.dataset(named: "data", owner: nil))
                guard !state.areEditsPaused(in: record), let name = names.popFirst() else { return }
                versions[try await dataset.add("bcd\(name)", storing: "\(name)")] = "bcd\(name)"
            }
            #expect(totals.reclaimedByteCount > 1000 && !names.isEmpty)
            for (root, files) in versions { #expect(try await dataset.read(root) == files) }
            #expect(try await host.state().openUploadCount == 0)
        }
    }

    @Test func aRoundWaitsForAnEditInProgress() async throws {
        try await StandalonePeer.run { host in
            let (dataset, root) = try await Self.datasetWithGarbage(on: host)
            var options = try host.destination(draft: nil).options
            options.base = try await dataset.layout(of: root).upload
            (options.expectedByteCount, options.request!.expectedVersion) = (1, 2)
            let edit = try await Self.open(options, on: host)
            let totals = try await Self.compact(on: host) { action in
                if case .pauseEdits = action { await edit.abort(reason: "the edit is complete") }
            }
            #expect(totals.reclaimedByteCount > 1000 && totals.postponedShardCount == 0)
        }
    }

    @Test func aVersionThatNeedsAnOmittedBlockKeepsIt() async throws {
        try await StandalonePeer.run { host in
            let (dataset, _) = try await Self.datasetWithGarbage(on: host)
            var revived: CID?
            let totals = try await Self.compact(on: host) { action in
                guard case .settle = action, revived == nil else { return }
                revived = try await dataset.add("abcdy", storing: "y")
            }
            #expect(totals.shardCount == 0)
            #expect(try await dataset.read(#require(revived)) == "abcdy")
            #expect(try await host.state().openUploadCount == 0)
        }
    }

    @Test func anotherCompactionIsNotReportedAsAnUploadOrDraft() async throws {
        try await StandalonePeer.run { host in
            let (dataset, root) = try await Self.datasetWithGarbage(on: host)
            let layers = try await dataset.layout(of: root).layers
            let options = UploadOptions(
                replacing: [layers[0]], policy: try AllocationPolicy(), coordinator: host.peer.id)
            let rival = try await Self.open(options, on: host)
            let shards = try await host.state().shardCIDs(ofUpload: layers[0])
            try await rival.reuse(shards)
            let totals = try await Self.compact(on: host) { _ in }
            #expect(totals.postponedShardCount == 0 && totals.outdatedRoundCount == 1)
            await rival.abort(reason: "the other peer has stopped")
            #expect(try await dataset.compact().totals.reclaimedByteCount > 1000)
        }
    }

    @Test func aRoundGivesUpIfAnotherHasCompactedSomeOfItsShards() async throws {
        try await StandalonePeer.run { host in
            let dataset = StackedDataset(host: host)
            let first = try await dataset.add("abcdefghijkl", storing: "abcdefghijkl")
            try await dataset.add("dfghijklx", storing: "x")
            try await dataset.delete(first)
            let totals = try await Self.compact(on: host) { action in
                if case .relocate = action { try await dataset.compact(all: false) }
            }
            #expect(totals.shardCount == 0 && totals.outdatedRoundCount == 1)
        }
    }

    @Test func theCommitOfADraftThatOverwroteAFileStartsABackgroundWalk() async throws {
        try await StandalonePeer.run { host in
            var destination = try host.destination()
            destination.options.request?.cidOptions = "profile=unixfs-v1-2025"
            destination.intent = AddIntent(
                isAdmin: true, setsReplicationMin: false, setsReplicationMax: false)
            let editor = DatasetEditor(
                peer: host.peer.commits, reader: host.reader, drafts: host.drafts)
            // Too many blocks for a flat layout.
            let blocks = try (0..<1100).map { number in
                let bytes = Array(String(repeating: "\(number) ", count: 100).utf8)
                let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes)
                return Block(cid: cid, bytes: bytes)
            }
            let changes = try blocks.enumerated().map { number, block in
                let entry = TreeEntry(cid: block.cid, block: block.bytes)
                return PathChange(try EditPath(parsing: "base/\(number)"), .put(entry))
            }
            try await host.drafts.writer.write(
                DraftRequest(.list(changes), payload: .blocks(blocks)), to: destination)
            _ = try await editor.commit(destination)
            var estimates = GarbageEstimates()
            for (texts, walks) in [
                (["a"], false), ([String(repeating: "b", count: 150_000), "c"], true),
            ] {
                for text in texts {
                    try await host.drafts.writer.write(
                        StandalonePeer.request(putting: text, at: "key"), to: destination)
                }
                _ = try await editor.commit(destination)
                var changed = ChangeSet()
                let state = try await host.state()
                changed.layouts = Set(state.allStacks)
                #expect(estimates.note(changed, in: state).isEmpty != walks)
            }
        }
    }
}
