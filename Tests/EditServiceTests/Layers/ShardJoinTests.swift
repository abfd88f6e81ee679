import DatasetEditing
import EditService
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import Testing

@testable import ClusterCore

@Suite struct ShardJoinTests {
    /// Shards below 2,000 bytes are small.
    private static let shardLimit = 16_001

    @Test func theWorkerJoinsTheShardsOfADraft() async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles(Array(repeating: 1000, count: 20), on: host)
            let before = try #require(try await host.writes().first)
            let compactor = Compactor(
                host.peer.commits, reader: host.reader,
                budget: RepairBudget(bytesPerSecond: 1 << 30), interval: .milliseconds(30))
            try await StackedDataset(host: host).run(compactor) {
                $0.allDrafts[0].writes[0].id != before.id && $0.openUploadCount == 0
            }
            let after = try #require(try await host.writes().first)
            #expect(after.run == before.run && after.sequence == before.sequence)
            #expect(try await Self.shardSizes(of: after.layers[0], on: host) == [16_000, 4000])
            for number in 0..<20 {
                #expect(try await host.text(at: "\(number)") == Self.text(number, 1000))
            }
            #expect(try await host.state().checkInvariants().isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func aCommitBeforeOrDuringAJoinGetsTheJoinedShards(isDuring: Bool) async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles(Array(repeating: 1000, count: 20), on: host)
            var root = isDuring ? nil : try await Self.commit(on: host)
            let machine = try await Self.join(on: host) { action in
                if case .relocate = action, root == nil { root = try await Self.commit(on: host) }
            }
            let layout = try await StackedDataset(host: host).layout(of: #require(root))
            #expect(machine.totals.shardCount >= 20 && layout.shardCount <= 3)
            #expect(try await host.text(at: "19") == Self.text(19, 1000))
            #expect(try await Self.join(on: host).totals.shardCount == 0)
        }
    }

    @Test func theShardsOfDeletedVersionsAreJoinedWithoutAWalk() async throws {
        try await StandalonePeer.run { host in
            let small = StackedDataset(host: host, shardLimitByteCount: 1001)
            let large = StackedDataset(host: host, shardLimitByteCount: 1 << 20)
            let first = try await small.add("abcdefgh", storing: "abcdefgh")
            let second = try await large.add("abcdefghx", storing: "x")
            // The shards of a plain add stay as they were uploaded.
            #expect(try await Self.join(on: host).totals.shardCount == 0)
            try await large.delete(first)
            try await Self.join(on: host) { action in
                guard case .measure(_, let layouts, _) = action else { return }
                #expect(layouts.flatMap(\.walkedStacks).isEmpty)
            }
            #expect(try await large.layout(of: second).shardCount == 2)
            #expect(try await large.read(second) == "abcdefghx")
        }
    }

    @Test(arguments: [(7, 0), (8, 24_000)])
    func aShardIsCopiedOnlyWithSevenOthersOfItsSize(count: Int, copiedByteCount: Int) async throws {
        try await StandalonePeer.run { host in
            let sizes = [5000] + Array(repeating: 3000, count: count)
            try await Self.writeFiles(sizes, shardLimit: 1 << 20, on: host)
            #expect(try await Self.join(on: host).totals.copiedByteCount == copiedByteCount)
        }
    }

    @Test func thePartsOfAnOpenMultipartUploadStay() async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles(Array(repeating: 1000, count: 9), to: ".s3-1", on: host)
            #expect(try await Self.join(on: host).totals.shardCount == 0)
        }
    }

    @Test func partsOfTheUsualSizeAreJoinedOnlyInAClusterOfManyShards() throws {
        let machine = CompactionMachine(
            coordinator: try PeerID(publicKey: [UInt8](repeating: 1, count: 32)))
        let few = machine.joinedByteCount(ofSmall: 128 << 20, shardCount: 249_999)
        #expect(few == 8 << 20)
        #expect(machine.joinedByteCount(ofSmall: 128 << 20, shardCount: 250_000) == 128 << 20)
        #expect(machine.joinedByteCount(ofSmall: 2000, shardCount: 1) == 2000)
    }

    @Test func aJoinWaitsForFreeSpaceInsteadOfUsingTheReserve() async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles(Array(repeating: 1000, count: 9), on: host)
            let free = try #require(try await host.state().peer(host.peer.id)).freeByteCount
            let capacity = try #require(try await host.state().peer(host.peer.id)).capacityByteCount
            var state = try await host.state()
            _ = state.apply(
                .setCapacity(host.peer.id, byteCount: capacity - free + 12_000),
                requestID: host.peer.driver.makeRequestID(), logTime: state.logTime,
                logIndex: LogIndex(rawValue: state.appliedIndex.rawValue + 1))
            var machine = CompactionMachine(coordinator: host.peer.id)
            #expect(machine.step(.start(.init(joining: state.allLayers)), in: state).isEmpty)
            #expect(machine.unfinished == [state.allDrafts[0].writes[0].layers[0]])
            #expect(try await Self.join(on: host).totals.shardCount == 9)
        }
    }

    @Test func aDraftReclaimsTheRemovedFilesOfAJoinedShard() async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles(Array(repeating: 1000, count: 16), on: host)
            try await Self.join(on: host)
            let destination = try Self.destination(on: host)
            for number in 0..<6 {
                try await host.drafts.writer.write(
                    StandalonePeer.request(putting: "\(number)", at: "n\(number)"), to: destination)
            }
            let removals = try (0..<12).map { PathChange(try EditPath(parsing: "\($0)"), .remove) }
            try await host.drafts.writer.write(DraftRequest(.list(removals)), to: destination)
            try await host.mergeDrafts()
            #expect(try await Self.join(on: host).totals.reclaimedByteCount == 12_000)
            #expect(try await host.text(at: "15") == Self.text(15, 1000))
        }
    }

    @Test func aJoinWaitsForAnIdleClusterButNotForever() async throws {
        try await StandalonePeer.run { host in
            try await Self.writeFiles([1000, 1000], on: host)
            let state = try await host.state()
            let layer = state.allDrafts[0].writes[0].layers[0]
            var (schedule, changes) = (JoinSchedule(coordinator: host.peer.id), ChangeSet())
            changes.shards = Set(state.shardCIDs(ofUpload: layer))
            let busy = (1...120).filter { _ in
                schedule.note(changes, in: state)
                return schedule.tick(in: state).contains(layer)
            }
            #expect(busy == [120])
            schedule.note(changes, in: state)
            let idle = (1...10).filter { _ in schedule.tick(in: state) == [layer] }
            #expect(idle == [4])
            schedule.postpone([layer])
            let retries = (11...120).filter { _ in schedule.tick(in: state) == [layer] }
            #expect(retries == [120])
        }
    }

    // MARK: Fixtures

    private static func text(_ number: Int, _ byteCount: Int) -> String {
        String(String(repeating: "\(number) ", count: byteCount).prefix(byteCount))
    }

    private static func destination(
        _ draft: String = "work", shardLimit: Int = shardLimit, on host: StandalonePeer
    ) throws -> EditDestination {
        var destination = try host.destination(draft: draft, shardLimitByteCount: shardLimit)
        destination.options.request?.cidOptions = "profile=unixfs-v1-2025"
        destination.intent = AddIntent(
            isAdmin: true, setsReplicationMin: false, setsReplicationMax: false)
        return destination
    }

    /// Makes one write whose first layer has a shard for each file.
    private static func writeFiles(
        _ sizes: [Int], to draft: String = "work", shardLimit: Int = shardLimit,
        on host: StandalonePeer
    ) async throws {
        let own = try destination(draft, shardLimit: sizes[0] + 1, on: host)
        let layer = LayerBuilder(own.plan(), peer: host.peer.commits, reader: host.reader)
        try await layer.open()
        let files = try sizes.enumerated().map { try StandalonePeer.file(text($0, $1)) }
        for block in files.flatMap(\.blocks) { try await layer.append(block.cid, block.bytes) }
        let changes = try files.enumerated().map {
            PathChange(try EditPath(parsing: "\($0)"), .put(TreeEntry($1.entry)))
        }
        let payload = Payload.upload(try await layer.seal(root: files[0].entry.cid))
        try await host.drafts.writer.write(
            DraftRequest(.list(changes), payload: payload),
            to: destination(draft, shardLimit: shardLimit, on: host))
        await layer.completeAbsorbed()
    }

    private static func commit(on host: StandalonePeer) async throws -> CID {
        let editor = DatasetEditor(
            peer: host.peer.commits, reader: host.reader, drafts: host.drafts)
        let document = try await editor.commit(destination(on: host)).document
        return try CID(#require(document.root))
    }

    private static func shardSizes(of layer: UploadID, on host: StandalonePeer) async throws
        -> [Int]
    {
        try await host.state().shards(ofUpload: layer).map(\.description.payloadByteCount)
    }

    /// Runs a pass over all layers and layouts, and lets a test act before each action.
    @discardableResult
    private static func join(
        on host: StandalonePeer,
        before interleave: (CompactionMachine.Action) async throws -> Void = { _ in }
    ) async throws -> CompactionMachine {
        let state = try await host.state()
        return try await host.runCompaction(
            .init(joining: state.allLayers + state.allRoots.map(\.upload)), before: interleave)
    }
}
