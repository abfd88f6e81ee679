import Multiformats
import NIOCore
import PosixIO
import Testing

@testable import ShardReading

@Suite(.timeLimit(.minutes(10))) struct VerificationQueueTests {
    private let hashers: WorkerPool

    init() throws { hashers = try WorkerPool(name: "test", threadCount: 1) }

    @Test func batchesWaitForFullLanesAndGetTheirOwnVerdicts() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 5, maximumDelay: .seconds(3600))
        let (first, second) = (try blocks([true, false, true]), try blocks([false, true]))
        async let waiting = queue.verdicts(of: first, ticket: queue.makeTicket())
        while queue.waitingBlockCount < 3 { await Task.yield() }

        #expect(try await queue.verdicts(of: second, ticket: nil) == [false, true])
        #expect(queue.waitingBlockCount == 3)

        #expect(try await queue.verdicts(of: second, ticket: queue.makeTicket()) == [false, true])
        #expect(try await waiting == [true, false, true])
    }

    @Test func anUrgentBatchWaitsOnlyForBatchesThatAreBeingFetched() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 16, maximumDelay: .seconds(3600))
        let (urgent, other) = (queue.makeTicket(), queue.makeTicket())
        let batch = try blocks([true, false])
        async let waiting = queue.verdicts(of: batch, ticket: urgent)
        while queue.waitingBlockCount < 2 { await Task.yield() }
        await queue.hurrying(urgent) {
            #expect(queue.waitingBlockCount == 2)
            queue.withdraw(other)
            #expect(queue.waitingBlockCount == 0)
        }
        #expect(try await waiting == [true, false])
    }

    @Test func aBatchIsVerifiedAloneAfterTheDelay() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 16, maximumDelay: .zero)
        #expect(
            try await queue.verdicts(of: blocks([true, false]), ticket: queue.makeTicket()) == [
                true, false,
            ])
    }

    @Test func otherHashFunctionsDoNotWait() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 16, maximumDelay: .seconds(3600))
        let batch = try blocks([false, true], function: .sha2_512)
        #expect(try await queue.verdicts(of: batch, ticket: queue.makeTicket()) == [false, true])
    }

    private func blocks(_ areIntact: [Bool], function: HashFunction = .sha2_256) throws
        -> [FetchedBlock]
    {
        try areIntact.enumerated().map { number, isIntact in
            var bytes = [UInt8](repeating: UInt8(number), count: 64 << 10)
            let cid = try BlockHasher(function).cid(version: .v1, codec: .raw, bytes)
            if !isIntact { bytes[100] ^= 1 }
            return FetchedBlock(cid: cid, bytes: ByteBuffer(bytes: bytes))
        }
    }
}
