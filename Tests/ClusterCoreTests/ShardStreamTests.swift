import AsyncSupport
import Multiformats
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import Testing

@testable import ClusterCore
@testable import PeerRuntime
@testable import ShardStorage
@testable import StorageTestSupport

/// Writers, taps, streams and receivers, connected without a network.
struct ShardStreamTests {
    private let fixture: StoreFixture
    private let limits = StreamLimits(memory: MemoryBudget(byteCount: 128 << 20))
    private let upload = UploadID(high: 1, low: 2)

    init() throws { fixture = try StoreFixture() }

    @Test(arguments: [(1, 8), (5, 1 << 20), (3, 2 << 20), (5984, 8), (5985, 8)])
    func aStreamReproducesTheFile(blockCount: Int, byteCount: Int) async throws {
        let stream = makeStream(into: 0)
        let staged = try await write(blockCount, of: byteCount, ReplicaTap(streams: [stream]))
        _ = try await stream.finish(as: staged.cid)
        #expect(try load(receivedPath(0)) == load(staged.path))
    }

    /// The receiver starts only after the writer has finished, so every segment is still queued.
    @Test func queuedSegmentsAreNotOverwritten() async throws {
        let isWritten = OneShot<Void, Never>()
        let stream = makeStream(into: 0, memoryByteCount: 1 << 30) { await isWritten.value() }
        let staged = try await write(7, of: 1 << 20, ReplicaTap(streams: [stream]))
        isWritten.resolve(.success(()))
        _ = try await stream.finish(as: staged.cid)
        #expect(try load(receivedPath(0)) == load(staged.path))
    }

    @Test func aTapRetainsOnlySegmentsThatAreAtLeastHalfFull() async throws {
        final class Recorder: ShardTap {
            var segments: [ByteBuffer] = []

            func append(_ segment: ByteBuffer) { segments.append(segment) }
            func endBlocks(at offset: Int) {}
            func finish(header: [UInt8]) {}
            func cancel() {}
        }
        let recorder = Recorder()
        _ = try await write(12, of: 200_000, recorder)
        // A copy has a capacity that is a power of two, and a shared segment has none to spare.
        let isShared = recorder.segments.map { $0.capacity == $0.readableBytes }
        #expect(isShared == [false, true, false])
    }

    @Test(arguments: [(128, 1, 0.5), (256, 8, 1), (256, 9, 0.5), (1024, 2, 4), (8192, 2, 8)])
    func queuesFollowTheMemoryBudget(mebibytes: Int, streamCount: Int, segmentCount: Double) {
        let limits = StreamLimits(memory: MemoryBudget(byteCount: mebibytes << 20))
        let byteCount = limits.queueByteCount(streamCount: streamCount)
        #expect(byteCount == Int(segmentCount * Double(SegmentPool.segmentByteCount)))
    }

    @Test func theStreamsOfAShardAreAdmittedTogetherAndShareTheMemory() {
        let limits = StreamLimits(memory: MemoryBudget(byteCount: 256 << 20))
        let shards = (0..<13).map { _ in StreamAdmission(streamCount: 12, limits: limits) }
        #expect(shards[..<10].allSatisfy { $0.admit() })
        #expect(120 * shards[0].queueByteCount() <= 48 << 20)
        #expect(!shards[10].admit())

        // A complete shard makes room, even if one of its holders never responds.
        shards[0].closeShard()
        #expect(!shards[10].admit())
        #expect(shards[11].admit())
        for _ in 0..<12 { shards[0].endStream() }
        #expect(!shards[12].admit())
    }

    @Test func aFinalFrameWithAnotherCIDIsRejected() async throws {
        let stream = makeStream(into: 0)
        _ = try await write(2, of: 8, ReplicaTap(streams: [stream]))
        await #expect(throws: ShardContentError.self) {
            try await stream.finish(as: StoreFixture.block("other").cid)
        }
    }

    @Test func aStreamOfAnyOtherLengthIsRejected() async throws {
        let block = try StoreFixture.block("block")
        var bytes: [UInt8] = []
        CARWriter.appendSectionHead(block.cid, blockByteCount: block.bytes.count, to: &bytes)
        bytes += block.bytes + ShardFraming.finalFrame(shard: try ListNode.root(of: [block.cid]))
        for count in 0...bytes.count + 1 {
            let body = PieceQueue()
            body.push([ByteBuffer(bytes: (bytes + [0]).prefix(count))], isLast: true)
            do {
                _ = try await receive(body, into: count)
                #expect(count == bytes.count)
            } catch is ShardContentError {
                #expect(count != bytes.count)
            }
        }
    }

    @Test(arguments: [ShardStream.Interruption.slow, .idle, .overBudget])
    func anInterruptedStreamReleasesItsProducer(reason: ShardStream.Interruption) async throws {
        let admission = StreamAdmission(streamCount: reason == .overBudget ? 65 : 1, limits: limits)
        let exited = OneShot<Void, Never>()
        let stream = ShardStream(
            admission: admission, interval: .milliseconds(5)
        ) {
            _ in
            defer { exited.resolve(.success(())) }
            return try await OneShot<SignedReceipt, CancellationError>()
                .value(ifCancelled: CancellationError())
        }
        await stream.write(contentsOf: [
            ByteBuffer(repeating: 1, count: reason == .idle ? 1 << 18 : 2 << 20)
        ])
        if reason == .idle { await exited.value() }
        await #expect(throws: reason) { try await stream.finish(as: StoreFixture.block("x").cid) }
        #expect(StreamAdmission(streamCount: 64, limits: limits).admit())
    }

    @Test(arguments: [(1, 70_000), (5, 700_001)], FragmentFormat.allCases)
    func streamedAndSpooledFragmentsAreEqual(blocks: (Int, Int), format: FragmentFormat)
        async throws
    {
        let (blockCount, byteCount) = blocks
        let code = try Self.code("3+2", format: format)
        let streams = Dictionary(uniqueKeysWithValues: (0..<5).map { ($0, makeStream(into: $0)) })
        var fragments: [ShardDescription] = []
        let tap = try FragmentTap(code, streams: streams, hashers: fixture.workers) {
            fragments = $0
        }
        let staged = try await write(blockCount, of: byteCount, tap)
        try #require(fragments.count == 5)
        #expect(try await describeFragments(of: staged, code) == fragments)
        for (number, stream) in streams {
            _ = try await stream.finish(as: fragments[number].cid)
            let body = try SpooledFragment(
                number, of: staged.open(), code: code, workers: fixture.workers)
            let spooled = try await receive(body, into: 10 + number)
            #expect(spooled.shardDescription == fragments[number])
            #expect(try load(spooled.path) == load(receivedPath(number)))
        }
    }

    @Test(arguments: [0, 64 << 20])
    func batchesKeepTheirOrderAndReleaseTheBudget(spareByteCount: Int) async throws {
        let (spare, code) = (Quota(spareByteCount), try Self.code("2+6"))
        let hashers = try WorkerPool(name: "encoder", threadCount: 4)
        var fragments: [ShardDescription] = []
        let tap = try FragmentTap(code, streams: [:], hashers: hashers, budget: spare) {
            fragments = $0
        }
        let staged = try await write(5, of: 900_001, tap)
        try #require(fragments.count == 8)
        #expect(spare.acquire(spareByteCount) && !spare.acquire())
        for number in [1, 7] {
            let body = try SpooledFragment(
                number, of: staged.open(), code: code, workers: fixture.workers)
            #expect(try await receive(body, into: number).shardDescription == fragments[number])
        }
    }

    @Test(.timeLimit(.minutes(10))) func anEncodedBatchIsSentWithoutFurtherInput() async throws {
        let started = OneShot<Void, CancellationError>()
        let admission = StreamAdmission(streamCount: 1, limits: limits)
        let stream = ShardStream(admission: admission, interval: .seconds(600)) {
            _ in
            started.resolve(.success(()))
            throw CancellationError()
        }
        let tap = try FragmentTap(
            Self.code("4+2"), streams: [5: stream], hashers: fixture.workers
        ) { _ in }
        defer { tap.cancel() }
        try await tap.append(ByteBuffer(repeating: 1, count: 3 << 20))
        try await started.value(ifCancelled: CancellationError())
    }

    @Test func aReceiverWithoutHashersWritesTheSameFragment() async throws {
        let staged = try await write(2, of: 700_001, ReplicaTap(streams: []))
        let body = try SpooledFragment(
            2, of: staged.open(), code: Self.code("2+1"), workers: fixture.workers)
        let writer = try await fixture.store.staging.ownFragments.makeWriter(
            upload: "sent", number: 0)
        let receiver = ShardReceiver(.stream, writer: writer, hashers: nil) { $0 }
        try await receiver.take(contentsOf: body)
        let (own, verified) = (try await receiver.finish(), try await receive(body, into: 0))
        #expect(try load(own.path) == load(verified.path))
    }

    @Test(arguments: FragmentFormat.allCases)
    func aHolderAndAScrubFindACorruptCell(format: FragmentFormat) async throws {
        let staged = try await write(2, of: 700_001, ReplicaTap(streams: []))
        let code = try Self.code("2+1", format: format)
        let body = try SpooledFragment(2, of: staged.open(), code: code, workers: fixture.workers)
        let stored = try await receive(body, into: 0)
        func inspect() throws {
            let inspection = try ShardInspection(stored.open(), stored.shardDescription)
            while try inspection.advance() > 0 {}
        }
        try inspect()
        let offset = code.layout(shardByteCount: staged.fileByteCount).cellRange(row: 1).lowerBound
        let flipped = try load(stored.path).readableBytesView[offset] ^ 1
        try FileDescriptor(stored.path, for: .update).writeAll([flipped], at: offset)
        #expect(throws: ShardFileError.self) { try inspect() }

        var bytes = try await body.reduce(into: [UInt8]()) { $0 += Array(buffer: $1) }
        bytes[offset - ShardFormat.firstSectionOffset] ^= 1
        await #expect(throws: ShardContentError.self) {
            try await receive(PieceQueue([ByteBuffer(bytes: bytes)]), into: 1)
        }
    }

    @Test func aCorruptSpoolIsNotEncoded() async throws {
        let staged = try await write(1, of: 70_000, ReplicaTap(streams: []))
        try FileDescriptor(staged.path, for: .update).writeAll([0xff], at: 5000)
        await #expect(throws: ShardFileError.self) {
            try await describeFragments(of: staged, Self.code("2+1"))
        }
    }

    @Test func onlyANewerAttemptCancelsTheOneInProgress() async throws {
        let (attempts, started, exited) = (TransferAttempts(), OneShot<Void, Never>(), Signal())
        let first = Task {
            try await attempts.runExclusively(transfer(attempt: 2)) {
                defer { exited.give() }
                started.resolve(.success(()))
                try await OneShot<Void, CancellationError>().value(ifCancelled: CancellationError())
            }
        }
        await started.value()
        await #expect(throws: ShardIntakeError.busy(upload, number: 0)) {
            try await attempts.runExclusively(transfer(attempt: 1)) {}
        }
        #expect(try await attempts.runExclusively(transfer(attempt: 3)) { exited.isGiven })
        await #expect(throws: ShardIntakeError.superseded(upload, number: 0)) {
            try await first.value
        }
    }

    // MARK: Fixtures

    private static func code(_ scheme: String, format: FragmentFormat = .xxh3Cells) throws
        -> FragmentCode
    {
        FragmentCode(try ErasureScheme(parsing: scheme), format: format)
    }

    private func transfer(attempt: UInt64) -> ShardTransfer {
        ShardTransfer(
            upload: upload, number: 0, framing: .stream, allocationVersion: 1, attempt: attempt,
            minimumIndex: .beforeFirst)
    }

    /// Writes a shard of distinct blocks, with a checkpoint after the first.
    private func write(
        _ blockCount: Int, of byteCount: Int, _ tap: any ShardTap
    ) async throws -> StagedShard {
        let writer = try await fixture.store.staging.makeWriter(upload: "sent", number: 0)
        writer.attach(tap)
        let list = ListNodeBuilder()
        for number in 0..<blockCount {
            let padding = [UInt8](repeating: UInt8(number % 200 + 1), count: byteCount - 8)
            let block = try StoreFixture.block(withUnsafeBytes(of: number, Array.init) + padding)
            try await fixture.append(block, to: writer)
            if let leaf = try list.append(block.cid) { try await writer.append(listNode: leaf) }
            if number == 0 { _ = try await writer.flush() }
        }
        return try await writer.seal(listNodes: list.finish().blocks)
    }

    private func makeStream(
        into number: Int, memoryByteCount: Int = 128 << 20,
        after prepare: @escaping @Sendable () async -> Void = {}
    ) -> ShardStream {
        let limits = StreamLimits(memory: MemoryBudget(byteCount: memoryByteCount))
        let admission = StreamAdmission(streamCount: 1, limits: limits)
        return ShardStream(admission: admission, interval: .seconds(600)) {
            body in
            await prepare()
            let staged = try await receive(body, into: number)
            let identity = PeerIdentity()
            let receipt = Receipt(
                peer: identity.peer, storageID: .random(), generation: 0,
                fileByteCount: staged.fileByteCount)
            return try SignedReceipt(
                receipt, shard: staged.cid, upload: upload, number: number, identity: identity)
        }
    }

    /// The reservation starts empty and is extended on demand.
    private func receive<Body: AsyncSequence>(
        _ body: Body, into number: Int
    ) async throws -> StagedShard where Body.Element == ByteBuffer {
        let writer = try await fixture.store.staging.makeWriter(upload: "received", number: number)
        let receiver = ShardReceiver(.stream, writer: writer, hashers: fixture.workers) { $0 }
        try await receiver.take(contentsOf: body)
        return try await receiver.finish()
    }

    private func describeFragments(
        of staged: StagedShard, _ code: FragmentCode
    ) async throws -> [ShardDescription] {
        try await SpooledFragment.describeAll(
            of: staged.open(), shard: staged.shardDescription, code: code,
            workers: fixture.workers)
    }

    private func receivedPath(_ number: Int) -> String {
        "\(fixture.directory)/staging/received/\(number)"
    }

    private func load(_ path: String) throws -> ByteBuffer {
        ByteBuffer(bytes: try FileSystem.loadFile(path, byteLimit: 64 << 20))
    }
}
