import NIOCore
import Synchronization
import Testing

@testable import PeerRuntime
@testable import PeerTransport

@Suite(.timeLimit(.minutes(10)))
struct PeerConnectionPoolTests {
    private struct SourceFailure: Error {}

    /// Yields one mebibyte after another, and then fails or ends.
    private final class Source: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let takenCount = Atomic(0)
        private let count: Int
        private let fails: Bool

        init(count: Int = .max, fails: Bool = false) {
            self.count = count
            self.fails = fails
        }

        func makeAsyncIterator() -> Source { self }

        func next() async throws -> ByteBuffer? {
            let number = takenCount.add(1, ordering: .relaxed).oldValue
            if number < count { return ByteBuffer(repeating: UInt8(number % 256), count: 1 << 20) }
            if fails { throw SourceFailure() }
            return nil
        }
    }

    private let peer: ScriptedPeer
    private let pool: PeerConnectionPool

    init() async throws {
        peer = try await ScriptedPeer()
        pool = try peer.makePool()
    }

    private func perform(_ path: String, _ configure: (inout PeerCall) -> Void = { _ in })
        async throws -> PeerResponse
    {
        var call = PeerCall(.PUT, path, timeout: .seconds(600), responseByteLimit: 32 << 20)
        call.stallTimeout = .seconds(600)
        configure(&call)
        return try await pool.perform(call, at: peer.destination)
    }

    private func send(_ source: Source, to path: String) async throws -> PeerResponse {
        try await PieceQueue.delivering(source) { pieces in
            try await perform(path) { $0.setBody(pieces, byteCount: nil) }
        }
    }

    private func awaitRequest() async { _ = await peer.requests.first { _ in true } }

    @Test func callsOfAllSizesShareOneConnection() async throws {
        for byteCount in [0, 4, 16 << 10, 1 << 20, 8] {
            let bytes = ScriptedPeer.bytes(byteCount)
            #expect(try await perform("/echo") { $0.setBody(bytes) }.body == bytes)
        }
        let body = try await send(Source(count: 18), to: "/echo").body
        #expect(body.readableBytes == 18 << 20)
        #expect((0..<18).allSatisfy { body.getInteger(at: $0 << 20) == UInt8($0) })
        #expect(peer.connectionCount == 1)
    }

    @Test func anIdleConnectionThatThePeerHasClosedIsReplaced() async throws {
        _ = try await perform("/echo")
        try await peer.closeConnections()
        #expect(try await perform("/echo").status == 200)
        #expect(peer.connectionCount == 2)
    }

    @Test func anEarlyRefusalEndsAnEndlessBody() async throws {
        let response = try await send(Source(), to: "/refuse")
        #expect(response.status == 503 && String(buffer: response.body) == "no")
        #expect(try await perform("/echo").status == 200)
    }

    @Test func aFrozenPeerPausesTheSourceUntilItIsMarkedDown() async throws {
        let source = Source()
        let sending = Task { try await send(source, to: "/freeze") }
        await awaitRequest()
        // Meanwhile, the event loops would have drained a source without back pressure.
        _ = try await send(Source(count: 30), to: "/bytes/0")
        #expect(source.takenCount.load(ordering: .relaxed) < 30)
        pool.endCalls(to: try #require(peer.destination.peer))
        await #expect(throws: PeerCallError.markedDown) { try await sending.value }
    }

    @Test func aCancelledCallClosesItsConnection() async throws {
        let call = Task { try await perform("/hang") }
        await awaitRequest()
        call.cancel()
        await #expect(throws: CancellationError.self) { try await call.value }
        try await peer.waitUntilConnectionsAreClosed()
    }

    @Test func aMissingResponseTimesOut() async throws {
        _ = try await perform("/echo")
        await #expect(throws: PeerCallError.responseTimeout) {
            try await perform("/hang") { $0.timeout = .milliseconds(20) }
        }
        _ = try await perform("/echo")
        await #expect(throws: PeerCallError.stalled) {
            try await perform("/hang") { $0.stallTimeout = .milliseconds(20) }
        }
    }

    @Test func aFailedSourceIsNotAFailureOfThePeer() async throws {
        let error = await #expect(throws: OutgoingBodyError.self) {
            try await send(Source(count: 2, fails: true), to: "/echo")
        }
        #expect(error?.cause is SourceFailure)
        try await peer.waitUntilConnectionsAreClosed()
    }

    @Test func aTruncatedOrOverlongResponseIsAnError() async throws {
        await #expect(throws: (any Error).self) { try await perform("/cut") }
        await #expect(throws: PeerCallError.responseTooLong(limit: 20_000)) {
            try await perform("/bytes/20004") { $0.responseByteLimit = 20_000 }
        }
    }

    @Test(arguments: [8, 5_000_000])
    func aSinkReceivesTheWholeBodyInOrder(byteCount: Int) async throws {
        let received = Mutex(ByteBuffer())
        _ = try await perform("/bytes/\(byteCount)") { call in
            call.responseByteLimit = 0
            call.sink = { bytes, offset in
                await Task.yield()
                #expect(bytes.readableBytes < 2 << 20)
                #expect(offset == received.withLock { $0.readableBytes })
                _ = received.withLock { $0.writeImmutableBuffer(bytes) }
            }
        }
        #expect(received.withLock { $0 } == ScriptedPeer.bytes(byteCount))
    }

    @Test func aFailedSinkFailsTheCall() async throws {
        let error = await #expect(throws: OutgoingBodyError.self) {
            try await perform("/bytes/5000000") { $0.sink = { _, _ in throw SourceFailure() } }
        }
        #expect(error?.cause is SourceFailure)
    }
}
