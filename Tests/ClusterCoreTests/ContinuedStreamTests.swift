import AsyncSupport
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import SeededRandom
import ShardPlanner
import Synchronization
import Testing

@testable import ClusterCore
@testable import StorageTestSupport

/// Both ends of the streams of a shard without a spool, over connections that break.
@Suite(.timeLimit(.minutes(10))) struct ContinuedStreamTests {
    private static let step = 1000
    private static let forever = Duration.seconds(600)

    /// Delivers a number of bytes, and loses the rest of the piece in which they end.
    private final class Connection: StreamRequest {
        let response = OneShot<SignedReceipt?, Never>()
        private let queue: PieceQueue
        private let byteLimit: Int
        private let losesConfirmations: Bool

        init(_ queue: PieceQueue, byteLimit: Int, losesConfirmations: Bool = false) {
            self.queue = queue
            self.byteLimit = byteLimit
            self.losesConfirmations = losesConfirmations
        }

        func makeReader() -> () async throws -> ByteBuffer? {
            var (pieces, rest) = (queue.makeAsyncIterator(), byteLimit)
            return {
                guard rest > 0 else { throw ChannelError.inputClosed }
                guard var piece = try await pieces.next() else { return nil }
                let length = min(rest, piece.readableBytes)
                rest -= length
                return piece.readSlice(length: length)
            }
        }

        func confirm(offset: Int) { if !losesConfirmations { queue.confirm(upTo: offset) } }

        func close() { response.resolve(.success(nil)) }
    }

    private let identity = PeerIdentity()
    private let holder = ContinuedStreams()
    private let transfer = ShardTransfer(
        upload: UploadID(high: 1, low: 2), number: 0, framing: .stream, allocationVersion: 1,
        attempt: 7, minimumIndex: .beforeFirst)

    private var unreachable: PeerError { .unreachable(identity.peer, cause: "reset") }

    @Test(arguments: UInt64(0)..<12)
    func aHolderGetsEachByteOnceWhereverConnectionsBreak(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let pieces = (0...Int.random(in: 0..<30, using: &random)).map { _ in
            ByteBuffer(bytes: random.bytes(Int.random(in: 1...1500, using: &random)))
        }
        let queue = PieceQueue(confirmationByteCount: Self.step)
        let quorum = StreamQuorum(neededCount: 1, outageLimit: Self.forever)
        quorum.insert(queue)
        let (files, file) = AsyncStream.makeStream(of: [UInt8].self)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                for piece in pieces {
                    queue.push([piece])
                    try await queue.waitForSpace(capacity: 4 * Self.step)
                    #expect(queue.status.queuedByteCount <= 4 * Self.step)
                }
                queue.push([], isLast: true)
            }
            _ = try await quorum.sendContinuing(queue) { offset in
                // It breaks before the sender would wait for a confirmation.
                let losesConfirmations = Int.random(in: 0..<4, using: &random) == 0
                let limit = Int.random(in: 0...(losesConfirmations ? 2 : 12), using: &random)
                let connection = Connection(
                    queue, byteLimit: limit * (Self.step - 1),
                    losesConfirmations: losesConfirmations)
                group.addTask {
                    let receipt = try? await take(connection, at: offset) { file.yield($0) }
                    connection.response.resolve(.success(receipt))
                }
                guard let receipt = await connection.response.value(), Bool.random(using: &random)
                else { throw unreachable }
                return receipt
            }
        }
        file.finish()
        let received = await files.reduce(into: []) { $0.append($1) }
        #expect(received == [pieces.flatMap { Array(buffer: $0) }])
    }

    @Test func aHolderWithoutThePartialFileRefusesItsRest() async throws {
        await #expect(throws: ShardIntakeError.noPartialFile(transfer.upload, number: 0)) {
            try await take(Connection(PieceQueue([]), byteLimit: 1), at: 5) { _ in }
        }
    }

    @Test func aHolderDiscardsAPartialFileThatIsNotContinued() async throws {
        let queue = PieceQueue([ByteBuffer(repeating: 1, count: 10)])
        await #expect(throws: ShardIntakeError.notContinued(transfer.upload, number: 0)) {
            try await take(Connection(queue, byteLimit: 5), at: 0, timeout: .zero) { _ in
                Issue.record("a truncated file is stored")
            }
        }
    }

    @Test func aStreamIsGivenUpOnlyWhileEnoughOthersAreCurrent() {
        let quorum = StreamQuorum(neededCount: 2, outageLimit: Self.forever)
        let queues = (0..<4).map { _ in PieceQueue(confirmationByteCount: Self.step) }
        for queue in queues {
            quorum.insert(queue)
            queue.push([ByteBuffer(repeating: 1, count: 3 * Self.step)])
            _ = try? queue.take(byteCount: .max) {}
        }
        queues[1].confirm(upTo: 3 * Self.step)
        #expect(!quorum.canGiveUp(queues[0]))
        queues[2].confirm(upTo: 3 * Self.step)
        #expect(quorum.canGiveUp(queues[0]))

        // After the last byte, only a receipt counts.
        for queue in queues { queue.push([], isLast: true) }
        quorum.end(queues[1], isStored: true)
        #expect(!quorum.canGiveUp(queues[0]))
        quorum.end(queues[2], isStored: true)
        #expect(quorum.canGiveUp(queues[0]))
    }

    @Test func noStreamIsAwaitedOnceTheShardIsLost() async {
        let quorum = StreamQuorum(neededCount: 2, outageLimit: Self.forever)
        let queues = (0..<3).map { _ in PieceQueue(confirmationByteCount: Self.step) }
        queues.forEach(quorum.insert)
        var attemptCount = 0
        await #expect(throws: PeerError.self) {
            try await quorum.sendContinuing(queues[0]) { _ in
                attemptCount += 1
                if attemptCount >= 2 { quorum.end(queues[attemptCount - 1], isStored: false) }
                // The third stream is behind until it is lost too.
                queues[2].push([ByteBuffer(repeating: 1, count: 2 * Self.step)])
                throw unreachable
            }
        }
        #expect(attemptCount == 3)
    }

    private func take(
        _ connection: Connection, at offset: Int, timeout: Duration = forever,
        store: ([UInt8]) -> Void
    ) async throws -> SignedReceipt {
        let part = ContinuedStream.Part(
            request: connection,
            continuation: .init(offset: offset, confirmationByteCount: Self.step))
        return try await holder.take(part, of: transfer) {
            ContinuedStream(transfer, timeout: timeout) {}
        } store: { body in
            store(try await body.reduce(into: []) { $0 += Array(buffer: $1) })
            let receipt = Receipt(
                peer: identity.peer, storageID: .random(), generation: 0, fileByteCount: 1)
            return try SignedReceipt(
                receipt, shard: StoreFixture.block("x").cid, upload: transfer.upload, number: 0,
                identity: identity)
        }
    }
}
