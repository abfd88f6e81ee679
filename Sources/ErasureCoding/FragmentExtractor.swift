import NIOCore
import ShardPlanner
import ShardStorage
import SharedBuffers

/// Computes one fragment from a sealed shard file. A data fragment reads only its own cells.
package struct FragmentExtractor: Sendable {
    package let layout: FragmentLayout
    private let fragment: Int
    private let matrix: CodingMatrix

    package init(fragment: Int, of layout: FragmentLayout) throws(ErasureError) {
        self.layout = layout
        self.fragment = fragment
        matrix = try ErasureCodec(dataCount: layout.dataCount, parityCount: layout.parityCount)
            .decoder(sources: Array(0..<layout.dataCount), targets: [fragment])
    }

    /// - Parameters:
    ///   - row: `layout.rowCount` selects the trailer.
    ///   - read: Returns a range of the shard file.
    package func block(at row: Int, reading read: (Range<Int>) throws -> ByteBuffer) throws
        -> FragmentBlock
    {
        guard row < layout.rowCount else {
            let header = Array(buffer: try read(0..<FragmentLayout.headerByteCount))
            return try FragmentTrailer(layout: layout, number: fragment, header: header)
                .block(forFragment: fragment)
        }
        let isData = fragment < layout.dataCount
        let data = try (isData ? fragment..<fragment + 1 : 0..<layout.dataCount).map {
            try layout.dataCell(fragment: $0, row: row) { [try read($0)] }
        }
        let cell = isData ? data[0] : data.withReadableBytes { matrix.cells(from: $0) }[0]
        return FragmentBlock(cell: cell, fragment: fragment, row: row, of: layout)
    }
}
