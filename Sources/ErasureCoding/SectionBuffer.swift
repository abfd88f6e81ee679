import ShardPlanner

/// Memory for one CAR section, so that a block is filled, hashed and sent without being copied.
///
/// `@unchecked Sendable`: one task at a time fills it, and it is immutable once sealed.
final class SectionBuffer: @unchecked Sendable {
    /// Offset of the cell: enough for the section head and the prefix, and aligned for SIMD.
    private static let cellOffset = 64

    private let memory: UnsafeMutableRawBufferPointer

    init(blockByteCount: Int) {
        memory = .allocate(
            byteCount: Self.cellOffset - FragmentLayout.prefixByteCount + blockByteCount,
            alignment: Self.cellOffset)
    }

    /// Allocates a cell's block and writes its prefix.
    convenience init(cellByteCount: Int, fragment: Int, row: Int, codec: ErasureCodec) {
        self.init(blockByteCount: FragmentLayout.prefixByteCount + cellByteCount)
        block.copyBytes(from: Self.prefix(fragment: fragment, row: row, codec: codec))
    }

    deinit { memory.deallocate() }

    var cell: UnsafeMutableRawBufferPointer { last(memory.count - Self.cellOffset) }
    var block: UnsafeMutableRawBufferPointer { last(FragmentLayout.prefixByteCount + cell.count) }
    var section: UnsafeMutableRawBufferPointer {
        last(FragmentLayout.sectionByteCount(block.count))
    }

    /// Format version, k, m and fragment number in one byte each, then the row, little-endian.
    static func prefix(fragment: Int, row: Int, codec: ErasureCodec) -> [UInt8] {
        var bytes = [
            FragmentTrailer.version, UInt8(codec.dataCount), UInt8(codec.parityCount),
            UInt8(fragment),
        ]
        withUnsafeBytes(of: UInt32(row).littleEndian) { bytes.append(contentsOf: $0) }
        return bytes
    }

    private func last(_ count: Int) -> UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(rebasing: memory[(memory.count - count)...])
    }
}
