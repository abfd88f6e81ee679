import ShardPlanner

/// Computes one fragment from a sealed shard file. A data fragment reads only its own cells.
package struct FragmentExtractor: Sendable {
    /// Returns a range of the shard file, at most one cell long, valid until the next call.
    package typealias Read = (Range<Int>) throws -> UnsafeRawBufferPointer

    package let layout: FragmentLayout
    private let fragment: Int
    private let codec: ErasureCodec
    private let matrix: CodingMatrix

    package init(fragment: Int, of layout: FragmentLayout) throws(ErasureError) {
        self.layout = layout
        self.fragment = fragment
        codec = try ErasureCodec(dataCount: layout.dataCount, parityCount: layout.parityCount)
        matrix = try codec.decoder(sources: Array(0..<layout.dataCount), targets: [fragment])
    }

    /// - Parameter row: `layout.rowCount` selects the trailer.
    package func block(at row: Int, reading read: Read) throws -> FragmentBlock {
        guard row < layout.rowCount else {
            let header = Array(try read(0..<FragmentLayout.headerByteCount))
            return try FragmentTrailer(layout: layout, number: fragment, header: header)
                .block(forFragment: fragment)
        }
        guard fragment >= layout.dataCount else {
            return FragmentBlock.seal([try dataCell(of: fragment, row: row, read)])[0]
        }
        let data = try (0..<layout.dataCount).map { try dataCell(of: $0, row: row, read) }
        let parity = SectionBuffer(
            cellByteCount: data[0].cell.count, fragment: fragment, row: row, codec: codec)
        withExtendedLifetime(data) {
            matrix.apply(to: data.map { UnsafeRawBufferPointer($0.cell) }, into: [parity.cell])
        }
        return FragmentBlock.seal([parity])[0]
    }

    /// The shard's header and the padding after its end are coded as zeros.
    private func dataCell(of number: Int, row: Int, _ read: Read) throws -> SectionBuffer {
        let width = layout.cellRange(row: row).count
        let buffer = SectionBuffer(cellByteCount: width, fragment: number, row: row, codec: codec)
        let start = layout.shardRange(row: row).lowerBound + number * width
        let stored = (start..<start + width)
            .clamped(to: FragmentLayout.headerByteCount..<layout.shardByteCount)
        if stored.count < width { buffer.cell.initializeMemory(as: UInt8.self, repeating: 0) }
        if !stored.isEmpty {
            UnsafeMutableRawBufferPointer(rebasing: buffer.cell[(stored.lowerBound - start)...])
                .copyMemory(from: try read(stored))
        }
        return buffer
    }
}
