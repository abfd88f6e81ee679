import ErasureCoding
import Multiformats
import ShardPlanner

extension FuzzTarget {
    /// A trailer has one encoding, and its offsets lie within the fragment that it describes.
    static func fragmentTrailer(_ bytes: [UInt8]) {
        // Random input would never have a valid checksum.
        guard let cid = try? BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes) else {
            preconditionFailure("SHA-256 is unavailable")
        }
        var head: [UInt8] = []
        CARWriter.appendSectionHead(cid, blockByteCount: bytes.count, to: &head)
        guard let trailer = try? FragmentTrailer(section: head + bytes) else { return }
        let layout = trailer.layout
        precondition(trailer.block(forFragment: trailer.number).cid == cid)
        precondition(layout.trailerSectionRange.upperBound < layout.fileByteCount)
        for piece in layout.pieces(of: layout.shardByteCount - 100..<layout.shardByteCount) {
            precondition(piece.fragment < layout.dataCount)
            precondition(piece.fileRange.upperBound <= layout.trailerSectionRange.lowerBound)
        }
    }
}
