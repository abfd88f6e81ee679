import ShardPlanner

/// Cuts a shard file into rows while it is being written. It buffers at most one row.
package struct FragmentEncoder: Sendable {
    private let codec: ErasureCodec
    private var openRow: FragmentRow?
    private var byteCount = 0

    package init(_ codec: ErasureCodec) { self.codec = codec }

    /// Copies the next bytes of the shard file and returns the rows that they complete.
    ///
    /// The input starts at offset 0. The values of its first `FragmentLayout.headerByteCount` bytes
    /// are ignored.
    package mutating func append(_ bytes: UnsafeRawBufferPointer) -> [FragmentRow] {
        let width = FragmentLayout.cellByteCount
        let rowByteCount = codec.dataCount * width
        var complete: [FragmentRow] = []
        var done = 0
        while done < bytes.count {
            let (number, offset) = byteCount.quotientAndRemainder(dividingBy: rowByteCount)
            let count = min(rowByteCount - offset, bytes.count - done)
            let row = openRow ?? FragmentRow(number: number, cellByteCount: width, codec: codec)
            row.fill(with: UnsafeRawBufferPointer(rebasing: bytes[done..<done + count]), at: offset)
            if byteCount < FragmentLayout.headerByteCount {
                row.clear(0..<FragmentLayout.headerByteCount)
            }
            done += count
            byteCount += count
            openRow = offset + count < rowByteCount ? row : nil
            if openRow == nil { complete.append(row) }
        }
        return complete
    }

    /// Returns the last row, if it is partial, and the trailer of each fragment.
    ///
    /// - Parameter header: The first `FragmentLayout.headerByteCount` bytes of the sealed file.
    package mutating func finish(
        header: [UInt8]
    ) throws(ErasureError) -> (row: FragmentRow?, trailers: [FragmentBlock]) {
        let layout = FragmentLayout(
            dataCount: codec.dataCount, parityCount: codec.parityCount, shardByteCount: byteCount)
        let trailer = try FragmentTrailer(layout: layout, number: 0, header: header)
        let last = layout.rowCount - 1
        let row = openRow?.narrowed(
            to: layout.shardRange(row: last).count, cellByteCount: layout.cellRange(row: last).count
        )
        openRow = nil
        return (row, (0..<layout.fragmentCount).map { trailer.block(forFragment: $0) })
    }
}
