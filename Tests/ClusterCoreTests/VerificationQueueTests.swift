import Multiformats
import NIOCore
import PosixIO
import Testing

@testable import ShardReading

@Suite(.timeLimit(.minutes(2))) struct VerificationQueueTests {
    private let hashers: WorkerPool

    init() throws { hashers = try WorkerPool(name: "test", threadCount: 1) }

    @Test func batchesWaitForFullLanesAndGetTheirOwnVerdicts() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 5, maximumDelay: .seconds(3600))
        let (first, second) = (try blocks([true, false, true]), try blocks([false, true]))
        async let waiting = queue.verdicts(of: first, mayWait: true)
        while queue.waitingBlockCount < 3 { await Task.yield() }

        #expect(try await queue.verdicts(of: second, mayWait: false) == [false, true])
        #expect(queue.waitingBlockCount == 3)

        #expect(try await queue.verdicts(of: second, mayWait: true) == [false, true])
        #expect(try await waiting == [true, false, true])
    }

    @Test func aBatchIsVerifiedAloneAfterTheDelay() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 16, maximumDelay: .zero)
        #expect(
            try await queue.verdicts(of: blocks([true, false]), mayWait: true) == [true, false])
    }

    @Test func otherHashFunctionsDoNotWait() async throws {
        let queue = VerificationQueue(hashers: hashers, laneCount: 16, maximumDelay: .seconds(3600))
        let batch = try blocks([false, true], function: .sha2_512)
        #expect(try await queue.verdicts(of: batch, mayWait: true) == [false, true])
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
