import NIOCore
import PeerRuntime
import Pinset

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
        let body = PieceQueue([message])
        do {
            let response = try await call(
                .write(minimumIndex: minimumIndex), on: peer, timeout: Self.writeTimeout,
                limit: 64 << 10
            ) { $0.setBody(body, byteCount: message.readableBytes) }
            return .answered(response)
        } catch {
            if case PeerError.refused = error { return .undelivered(error) }
            // No connection can take the message afterwards.
            body.close()
            return body.status.takenByteCount > 0 ? .unknown(error) : .undelivered(error)
        }
    }
}
