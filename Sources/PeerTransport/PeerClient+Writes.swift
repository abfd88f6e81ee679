import AsyncHTTPClient
import NIOCore
import PeerRuntime
import Pinset
import Synchronization

extension PeerClient {
    /// The outcome of a request that must not take effect twice.
    package enum Delivery: Sendable {
        case answered(ByteBuffer)
        /// The peer has not acted on the request, and never will.
        case undelivered(any Error)
        case unknown(any Error)
    }

    /// How long the sender of a forwarded write waits for the response.
    private static let writeTimeout = Duration.seconds(30)

    /// Sends a forwarded write. The peer answers with 200 once it has begun to store it.
    package func deliver(write message: ByteBuffer, minimumIndex: LogIndex, to peer: PeerRecord)
        async -> Delivery
    {
        let body = RevocableBody(message)
        do {
            return .answered(
                try await call(
                    .write(minimumIndex: minimumIndex), on: peer,
                    body: .stream(body, length: .known(Int64(message.readableBytes))),
                    timeout: Self.writeTimeout, limit: 64 << 10))
        } catch {
            if case PeerError.refused = error { return .undelivered(error) }
            return body.take() == nil ? .unknown(error) : .undelivered(error)
        }
    }
}

/// A body that either the connection or its owner takes, so that the owner knows whether it was sent.
private final class RevocableBody: AsyncSequence, Sendable {
    struct AsyncIterator: AsyncIteratorProtocol {
        let body: RevocableBody

        func next() async -> ByteBuffer? { body.take() }
    }

    private let bytes: Mutex<ByteBuffer?>

    init(_ bytes: ByteBuffer) { self.bytes = Mutex(bytes) }

    func take() -> ByteBuffer? { bytes.withLock { exchange(&$0, with: nil) } }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(body: self) }
}
