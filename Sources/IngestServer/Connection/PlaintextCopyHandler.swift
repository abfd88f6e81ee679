import NIOCore
import NIOHTTPTypes
import SharedBuffers

/// Moves the large parts of a request body from NIOSSL's plaintext buffer into pooled memory.
///
/// If a task still holds a slice of that buffer at the next read, copy-on-write duplicates its whole
/// capacity in newly allocated memory. This copies each byte once, into pages that are reused.
final class PlaintextCopyHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart

    /// Half of the smallest pooled buffer.
    private static let smallestByteCount = 32 << 10

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .body(let part) = unwrapInboundIn(data),
            part.readableBytes >= Self.smallestByteCount
        else { return context.fireChannelRead(data) }
        let copy = ByteBuffer(pooledByteCount: part.readableBytes) { space in
            part.withUnsafeReadableBytes { space.copyMemory(from: $0) }
        }
        context.fireChannelRead(wrapInboundOut(.body(copy)))
    }
}
