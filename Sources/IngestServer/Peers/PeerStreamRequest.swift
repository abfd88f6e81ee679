import ClusterCore
import HTTPTypes
import NIOCore
import PeerRuntime

/// A request on the peer port that carries a part of a stream.
struct PeerStreamRequest: StreamRequest {
    private static let processing = HTTPResponse.Status(code: 102, reasonPhrase: "Processing")
    private static let offsetField = HTTPField.Name(ShardTransfer.Continuation.offsetHeader)!

    let body: GatedBody
    let context: APIContext

    func makeReader() -> () async throws -> ByteBuffer? {
        var pieces = body.makeAsyncIterator()
        return {
            if let piece = try await pieces.next() { return piece }
            guard await context.trailers() != nil else { throw ChannelError.inputClosed }
            return nil
        }
    }

    func confirm(offset: Int) {
        context.tell(
            HTTPResponse(status: Self.processing, headerFields: [Self.offsetField: "\(offset)"]))
    }

    /// Closing alone would wait for the other side to end the TLS session.
    func close() {
        context.channel.pipeline.fireErrorCaught(ChannelError.inputClosed)
        context.channel.close(promise: nil)
    }
}
