import NIOCore
import SharedBuffers

extension BlockCodec {
    private static let smallestPooledByteCount = 64 << 10

    /// The block in an envelope, which the caller must verify against its CID.
    ///
    /// - Returns: `nil` if the envelope is corrupt. An uncompressed block is not copied.
    /// - Throws: `ZstdError` for a missing library or memory, never for the data.
    package static func block(in envelope: ByteBuffer) throws -> ByteBuffer? {
        try envelope.withUnsafeReadableBytes { bytes in
            guard let header = BlockEnvelope(parsing: bytes) else { return nil }
            let count = header.blockByteCount
            if header.method == .none {
                var body = envelope
                body.moveReaderIndex(forwardBy: header.headerByteCount)
                return body.readableBytes == count ? body : nil
            }
            var (block, isDecoded) = (ByteBuffer(), false)
            func fill(_ space: UnsafeMutableRawBufferPointer) throws {
                isDecoded = try with {
                    try $0.decode(bytes, into: .init(rebasing: space[..<count]))
                }
            }
            if count >= smallestPooledByteCount {
                block = try ByteBuffer(pooledByteCount: count, fill: fill)
            } else {
                try block.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
                    try fill($0)
                    return count
                }
            }
            return isDecoded ? block : nil
        }
    }
}
