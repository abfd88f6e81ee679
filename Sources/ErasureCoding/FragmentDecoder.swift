import ShardPlanner

/// Computes a missing fragment, or the shard file, from k fragments, one row at a time.
///
/// `sections[i]` are the bytes at `layout.sectionRange(row:)` of fragment `sources[i]`. Each is checked
/// against its own CID and position. An intact cell of another shard passes that check, so the
/// caller must verify the complete result against the CID of the fragment or shard.
package struct FragmentDecoder: Sendable {
    private let layout: FragmentLayout
    private let sources: [Int]
    private let formats: [FragmentFormat]
    /// The matrix that computes each fragment.
    private let matrices: [CodingMatrix]

    /// - Parameter formats: Those of the sources, if they may differ from that of `layout`.
    package init(_ layout: FragmentLayout, sources: [Int], formats: [FragmentFormat]? = nil)
        throws(ErasureError)
    {
        let codec = try ErasureCodec(dataCount: layout.dataCount, parityCount: layout.parityCount)
        var matrices: [CodingMatrix] = []
        for target in 0..<layout.fragmentCount {
            matrices.append(try codec.decoder(sources: sources, targets: [target]))
        }
        self.layout = layout
        self.sources = sources
        self.formats = formats ?? sources.map { _ in layout.format }
        self.matrices = matrices
    }

    /// - Throws: `ErasureError.corruptFragment` for the first damaged source.
    package func rebuild(fragment: Int, row: Int, sections: [[UInt8]]) throws -> FragmentBlock {
        try Self.withPointers(to: sections[...]) { sections in
            let cell = matrices[fragment].cells(from: try verifiedCells(in: sections, row: row))[0]
            return FragmentBlock(cell: cell, fragment: fragment, row: row, of: layout)
        }
    }

    /// Returns the bytes of the shard file at `layout.shardRange(row:)`.
    ///
    /// - Parameter header: `FragmentTrailer.header` of any fragment.
    /// - Throws: `ErasureError.corruptFragment` for the first damaged source.
    package func shardBytes(row: Int, sections: [[UInt8]], header: [UInt8]) throws -> [UInt8] {
        var bytes = try Self.withPointers(to: sections[...]) {
            decodeData(from: try verifiedCells(in: $0, row: row))
        }
        bytes.removeLast(bytes.count - layout.shardRange(row: row).count)
        if row == 0 { bytes.replaceSubrange(0..<header.count, with: header) }
        return bytes
    }

    private func decodeData(from cells: [UnsafeRawBufferPointer]) -> [UInt8] {
        let width = cells[0].count
        return [UInt8](unsafeUninitializedCapacity: width * layout.dataCount) { row, count in
            for fragment in 0..<layout.dataCount {
                let target = UnsafeMutableRawBufferPointer(
                    start: row.baseAddress?.advanced(by: fragment * width), count: width)
                if let source = sources.firstIndex(of: fragment) {
                    target.copyMemory(from: cells[source])
                } else {
                    matrices[fragment].apply(to: cells, into: [target])
                }
            }
            count = width * layout.dataCount
        }
    }

    private func verifiedCells(
        in sections: [UnsafeRawBufferPointer], row: Int
    ) throws(ErasureError) -> [UnsafeRawBufferPointer] {
        precondition(sections.count == sources.count, "one section for each source")
        let width = layout.cellRange(row: row).count
        let blockByteCount = FragmentLayout.prefixByteCount + width
        if let index = FragmentBlock.firstCorrupt(
            of: sections, formats: formats, blockByteCount: blockByteCount)
        {
            throw .corruptFragment(
                number: sources[index], reason: "row \(row) does not match its checksum")
        }
        for (index, number) in sources.enumerated() {
            let prefix = layout.converted(to: formats[index]).cellPrefix(fragment: number, row: row)
            guard sections[index].suffix(blockByteCount).starts(with: prefix) else {
                throw .corruptFragment(
                    number: number, reason: "row \(row) contains a cell of another position")
            }
        }
        return sections.map { UnsafeRawBufferPointer(rebasing: $0.suffix(width)) }
    }

    private static func withPointers<Value>(
        to arrays: ArraySlice<[UInt8]>, after pointers: [UnsafeRawBufferPointer] = [],
        _ body: ([UnsafeRawBufferPointer]) throws -> Value
    ) throws -> Value {
        guard let first = arrays.first else { return try body(pointers) }
        return try first.withUnsafeBytes {
            try withPointers(to: arrays.dropFirst(), after: pointers + [$0], body)
        }
    }
}
