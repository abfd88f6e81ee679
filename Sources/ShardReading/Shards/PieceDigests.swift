import Multiformats
import NIOCore

/// The SHA-256 digests of the pieces of a block that matched its CID.
///
/// They verify a part of the block without the rest, whichever disk or peer it comes from.
struct PieceDigests: Sendable {
    static let pieceByteCount = 8 << 10
    private static let digestByteCount = 32

    let blockByteCount: Int
    private let digests: [UInt8]

    init(ofVerified block: ByteBuffer) {
        blockByteCount = block.readableBytes
        digests = Self.digests(of: block)
    }

    var cacheCost: Int { 256 + digests.capacity }

    /// Extends a range of the block to whole pieces.
    func pieces(covering range: Range<Int>) -> Range<Int> {
        let size = Self.pieceByteCount
        let end = (range.upperBound + size - 1) / size * size
        return range.lowerBound / size * size..<min(end, blockByteCount)
    }

    /// - Parameter offset: The start of a range that `pieces(covering:)` returned.
    func match(_ pieces: ByteBuffer, at offset: Int) -> Bool {
        let first = offset / Self.pieceByteCount * Self.digestByteCount
        return digests[first...].starts(with: Self.digests(of: pieces))
    }

    private static func digests(of buffer: ByteBuffer) -> [UInt8] {
        buffer.withUnsafeReadableBytes { bytes in
            let pieces = stride(from: 0, to: bytes.count, by: pieceByteCount).map {
                UnsafeRawBufferPointer(rebasing: bytes[$0...].prefix(pieceByteCount))
            }
            var joined: [UInt8] = []
            joined.reserveCapacity(pieces.count * digestByteCount)
            for digest in BatchSHA256.digests(of: pieces) { joined += digest }
            return joined
        }
    }
}
