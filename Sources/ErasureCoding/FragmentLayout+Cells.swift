import NIOCore
import ShardPlanner
import ShardStorage
import SharedBuffers

extension FragmentLayout {
    /// The format, k, m and fragment number, in one byte each.
    func identity(fragment: Int) -> [UInt8] {
        [format.rawValue, UInt8(dataCount), UInt8(parityCount), UInt8(fragment)]
    }

    /// The layout of the same cells in another format.
    func converted(to format: FragmentFormat) -> FragmentLayout {
        FragmentLayout(
            dataCount: dataCount, parityCount: parityCount, shardByteCount: shardByteCount,
            format: format)
    }

    /// The fragment's identity, then the row, little-endian.
    func cellPrefix(fragment: Int, row: Int) -> [UInt8] {
        var bytes = identity(fragment: fragment)
        withUnsafeBytes(of: UInt32(row).littleEndian) { bytes.append(contentsOf: $0) }
        return bytes
    }

    /// Returns the cell of a data fragment. The shard's header and the padding after its end are
    /// coded as zeros.
    ///
    /// - Parameter read: Returns a range of the shard file, in any number of parts. A single part
    ///   that is the whole cell is not copied.
    func dataCell(
        fragment: Int, row: Int, read: (Range<Int>) throws -> [ByteBuffer]
    ) rethrows -> ByteBuffer {
        let width = cellRange(row: row).count
        let start = shardRange(row: row).lowerBound + fragment * width
        let stored = (start..<start + width).clamped(to: Self.headerByteCount..<shardByteCount)
        let parts = stored.isEmpty ? [] : try read(stored)
        if parts.count == 1, stored.count == width { return parts[0] }
        return ByteBuffer(pooledByteCount: width) { cell in
            if stored.count < width { cell.initializeMemory(as: UInt8.self, repeating: 0) }
            var offset = stored.lowerBound - start
            for part in parts {
                part.withUnsafeReadableBytes {
                    UnsafeMutableRawBufferPointer(rebasing: cell[offset...]).copyMemory(from: $0)
                }
                offset += part.readableBytes
            }
        }
    }
}
