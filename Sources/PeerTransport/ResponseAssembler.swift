import NIOCore
import NIOHTTP1
import PosixIO
import SharedBuffers

/// Collects the body of a response on the event loop.
///
/// Body parts are slices of NIOSSL's plaintext buffer. If one is still alive at the next read,
/// copy-on-write duplicates that whole buffer. This copies each byte once, into pooled memory.
struct ResponseAssembler {
    /// Shorter bodies fit into one TLS record.
    private static let pooledByteCounts = (16 << 10)...(16 << 20)
    /// The rest of a longer error message is dropped.
    private static let refusalByteLimit = 1 << 20

    let head: HTTPResponseHead
    private let byteLimit: Int
    private var space: AlignedBuffer?
    private var grown = ByteBuffer()
    private(set) var byteCount = 0

    /// - Parameter byteLimit: `nil` for a body that is drained while it arrives.
    init(_ head: HTTPResponseHead, byteLimit: Int?) {
        self.head = head
        self.byteLimit = byteLimit ?? .max
        guard let byteLimit, !isRefusal, !head.headers.contains(name: "transfer-encoding"),
            let length = head.headers.first(name: "content-length").flatMap({ Int($0) }),
            length <= byteLimit, Self.pooledByteCounts.contains(length)
        else { return }
        space = .pooled(byteCount: length)
    }

    var isRefusal: Bool { head.status.code >= 300 }

    mutating func append(_ part: ByteBuffer) throws(PeerCallError) {
        let end = byteCount + part.readableBytes
        if isRefusal, end > Self.refusalByteLimit { return }
        guard isRefusal || end <= byteLimit else { throw .responseTooLong(limit: byteLimit) }
        if let space {
            precondition(end <= space.byteCount, "the decoder enforces the declared length")
            let target = UnsafeMutableRawBufferPointer(rebasing: space.bytes[byteCount..<end])
            part.withUnsafeReadableBytes { target.copyMemory(from: $0) }
        } else {
            grown.writeImmutableBuffer(part)
        }
        byteCount = end
    }

    /// Removes the bytes so far.
    mutating func drain() -> ByteBuffer {
        defer { byteCount = 0 }
        guard let space = space.take() else { return exchange(&grown, with: ByteBuffer()) }
        return ByteBuffer(sharing: space, byteCount: byteCount)
    }

    mutating func finish() -> PeerResponse {
        PeerResponse(status: Int(head.status.code), headers: head.headers, body: drain())
    }
}
