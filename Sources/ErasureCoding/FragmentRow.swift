/// The data cells of one row. Rows are independent, so they can be encoded concurrently.
package final class FragmentRow: Sendable {
    private let codec: ErasureCodec
    private let number: Int
    private let width: Int
    private let data: [SectionBuffer]

    init(number: Int, cellByteCount: Int, codec: ErasureCodec) {
        self.codec = codec
        self.number = number
        width = cellByteCount
        data = (0..<codec.dataCount).map {
            SectionBuffer(cellByteCount: cellByteCount, fragment: $0, row: number, codec: codec)
        }
    }

    /// Computes parity and CIDs, and returns one block for each fragment. Call it once.
    package func encode() -> [FragmentBlock] {
        let parity = (codec.dataCount..<codec.fragmentCount).map {
            SectionBuffer(cellByteCount: width, fragment: $0, row: number, codec: codec)
        }
        codec.parity.apply(
            to: data.map { UnsafeRawBufferPointer($0.cell) }, into: parity.map { $0.cell })
        return FragmentBlock.seal(data + parity)
    }

    func fill(with bytes: UnsafeRawBufferPointer, at offset: Int) {
        var done = 0
        while done < bytes.count {
            let (cell, start) = (offset + done).quotientAndRemainder(dividingBy: width)
            let count = min(width - start, bytes.count - done)
            UnsafeMutableRawBufferPointer(rebasing: data[cell].cell[start...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[done..<done + count]))
            done += count
        }
    }

    func clear(_ range: Range<Int>) {
        [UInt8](repeating: 0, count: range.count).withUnsafeBytes {
            fill(with: $0, at: range.lowerBound)
        }
    }

    /// Spreads the first `byteCount` bytes over narrower cells, padded with zeros.
    func narrowed(to byteCount: Int, cellByteCount: Int) -> FragmentRow {
        let row = FragmentRow(number: number, cellByteCount: cellByteCount, codec: codec)
        for offset in stride(from: 0, to: byteCount, by: width) {
            let cell = data[offset / width].cell.prefix(byteCount - offset)
            row.fill(with: UnsafeRawBufferPointer(rebasing: cell), at: offset)
        }
        row.clear(byteCount..<cellByteCount * codec.dataCount)
        return row
    }
}
