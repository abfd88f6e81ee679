import Hashing
import Multiformats
import PosixIO
import SeededRandom
import Testing

@Suite(.timeLimit(.minutes(10))) struct HashServiceTests {
    private struct Block: VerifiableBlock {
        let cid: CID
        let bytes: [UInt8]

        func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
            bytes.withUnsafeBytes(body)
        }
    }

    private static let source: [UInt8] = {
        var random = SeededGenerator(seed: 1)
        return random.bytes(300_000)
    }()

    /// The seeds run concurrently, so messages of unequal lengths suspend each other.
    @Test(arguments: 0..<UInt64(40))
    func digestsAgreeWithLibcryptoHoweverRequestsAreMixed(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let bytes = Self.source.withUnsafeBytes { $0 }
        func part() -> UnsafeRawBufferPointer {
            let limit = [0, 130, 9000, 200_000][Int.random(in: 0..<4, using: &random)]
            let start = Int.random(in: 0..<100_000, using: &random)
            return .init(rebasing: bytes[start...].prefix(.random(in: 0...limit, using: &random)))
        }
        let messages: [BatchSHA256.Parts] = (0..<seed).map { _ in (part(), part(), part()) }
        let hasher = try BlockHasher(.sha2_256)
        let expected = try messages.map {
            try hasher.cid(version: .v1, codec: .raw, $0, $1, $2).withDigest { Array($0) }
        }
        let (ticket, result) = (HashTicket(isBulk: seed % 2 == 0), Completion<[[UInt8]]>())
        defer { withExtendedLifetime(ticket) {} }
        ticket.submit(messages) { result.resolve(.success($0)) }
        if seed % 3 == 0 { ticket.hurry() }
        #expect(try await result.value() == expected)
    }

    @Test(arguments: [HashFunction.sha2_256, .sha2_512], [100, 100_000])
    func eachBlockGetsItsOwnVerdict(function: HashFunction, byteCount: Int) async throws {
        let expected = [true, false, true, true, false]
        let blocks = try expected.enumerated().map { number, isIntact in
            var bytes = Array(Self.source[number...].prefix(byteCount))
            let cid = try BlockHasher(function).cid(version: .v1, codec: .raw, bytes)
            if !isIntact { bytes[byteCount - 1] ^= 1 }
            return Block(cid: cid, bytes: bytes)
        }
        let workers = try WorkerPool(name: "test", threadCount: 1)
        #expect(try await BlockBatch(blocks).verdicts(otherwiseOn: workers) == expected)
    }
}
