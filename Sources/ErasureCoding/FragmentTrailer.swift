import Multiformats
import ShardPlanner

/// The last block of a fragment: everything needed to decode the shard without the cluster state.
///
/// In every format its CID is a SHA-256 digest, so the fragment's CID is bound to that of the shard.
///
///     0   "ingestd-fragment"
///     16  format version, k, m, fragment number    1 byte each
///     20  cell size                                4 bytes, little-endian
///     24  length of the shard file                 8 bytes, little-endian
///     32  the CAR headers of the shard file        110 bytes
package struct FragmentTrailer: Equatable, Sendable {
    static let magic = Array("ingestd-fragment".utf8)

    package let layout: FragmentLayout
    package let number: Int
    package let shard: CID
    package let header: [UInt8]

    init(layout: FragmentLayout, number: Int, header: [UInt8]) throws(ErasureError) {
        // The parser's reason is of no use here: any failure means that this is not a shard.
        guard header.count == FragmentLayout.headerByteCount, layout.shardByteCount > header.count,
            let roots = try? header.dropFirst(CARv2.Header.byteCount + 1).withUnsafeBytes({
                try CARHeader(decoding: $0).roots
            }), roots.count == 1
        else { throw .invalidTrailer(reason: "it does not describe a shard file") }
        self.layout = layout
        self.number = number
        self.header = header
        shard = roots[0]
    }

    /// Verifies and decodes the bytes at `FragmentLayout.trailerSectionRange`.
    package init(section: [UInt8]) throws(ErasureError) {
        let corrupt = section.withUnsafeBytes {
            FragmentBlock.firstCorrupt(
                of: [$0], formats: [.sha256Cells], blockByteCount: FragmentLayout.trailerByteCount)
        }
        guard corrupt == nil else { throw .invalidTrailer(reason: "checksum mismatch") }
        let block = Array(section.suffix(FragmentLayout.trailerByteCount))
        guard block.starts(with: Self.magic), let format = FragmentFormat(rawValue: block[16]),
            Self.littleEndian(block[20..<24]) == UInt64(FragmentLayout.cellByteCount)
        else { throw .invalidTrailer(reason: "unknown format") }
        let (data, parity, number) = (Int(block[17]), Int(block[18]), Int(block[19]))
        let byteCount = Self.littleEndian(block[24..<32])
        guard FragmentLayout.isValid(dataCount: data, parityCount: parity), number < data + parity,
            byteCount / UInt64(FragmentLayout.cellByteCount) < UInt64(UInt32.max)
        else { throw .invalidTrailer(reason: "a field is out of range") }
        try self.init(
            layout: FragmentLayout(
                dataCount: data, parityCount: parity, shardByteCount: Int(byteCount),
                format: format),
            number: number, header: Array(block[32...]))
    }

    /// Returns the trailer block of any fragment of the same shard.
    package func block(forFragment number: Int) -> FragmentBlock {
        var bytes = Self.magic + layout.identity(fragment: number)
        withUnsafeBytes(of: UInt32(FragmentLayout.cellByteCount).littleEndian) { bytes += $0 }
        withUnsafeBytes(of: UInt64(layout.shardByteCount).littleEndian) { bytes += $0 }
        bytes += header
        return FragmentBlock(trailer: bytes)
    }

    private static func littleEndian(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}
