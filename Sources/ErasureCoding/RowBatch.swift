import NIOCore
import ShardPlanner
import ShardStorage
import SharedBuffers

/// Consecutive rows of a shard, as slices of the buffers that it was written in. Batches are
/// independent, so they can be encoded concurrently.
package struct RowBatch: Sendable {
    let codec: ErasureCodec
    /// The layout of the shard up to the end of this batch.
    let layout: FragmentLayout
    let firstRow: Int
    /// The bytes of the shard file from the start of `firstRow`.
    let runs: [ByteBuffer]

    private var rows: Range<Int> { firstRow..<layout.rowCount }

    /// The memory for its data and parity cells, at most.
    package var byteCount: Int { rows.count * layout.fragmentCount * FragmentLayout.cellByteCount }

    /// Computes the parity and the CIDs on the calling thread.
    ///
    /// - Returns: For each fragment, one block for each row.
    package func encode() -> [[FragmentBlock]] {
        let encoded = rows.map(blocks(row:))
        return (0..<layout.fragmentCount).map { fragment in encoded.map { $0[fragment] } }
    }

    private func blocks(row: Int) -> [FragmentBlock] {
        let data = (0..<layout.dataCount).map {
            layout.dataCell(fragment: $0, row: row, read: slices(of:))
        }
        let prefixes = (0..<layout.fragmentCount).map { layout.cellPrefix(fragment: $0, row: row) }
        switch layout.format {
        case .sha256Cells:
            let parity = data.withReadableBytes { codec.parity.cells(from: $0) }
            return FragmentBlock.cells(data + parity, prefixes: prefixes, format: layout.format)
        case .xxh3Cells:
            return checksummedBlocks(of: data, prefixes: prefixes)
        }
    }

    /// Updates the checksums with each tile of the row while that is in the processor's cache.
    private func checksummedBlocks(of data: [ByteBuffer], prefixes: [[UInt8]]) -> [FragmentBlock] {
        let checksums = prefixes.map { prefix in
            let checksum = CellChecksum()
            prefix.withUnsafeBytes(checksum.append)
            return checksum
        }
        let parity = data.withReadableBytes { sources in
            codec.parity.cells(from: sources) { tiles in
                for (checksum, tile) in zip(checksums, tiles) { checksum.append(tile) }
            }
        }
        return (data + parity).enumerated().map { number, cell in
            FragmentBlock(cid: checksums[number].cid, prefix: prefixes[number], body: cell)
        }
    }

    private func slices(of range: Range<Int>) -> [ByteBuffer] {
        var end = layout.shardRange(row: firstRow).lowerBound
        return runs.compactMap { run in
            let start = end
            end += run.readableBytes
            let overlap = range.clamped(to: start..<end)
            guard !overlap.isEmpty else { return nil }
            return run.getSlice(
                at: run.readerIndex + overlap.lowerBound - start, length: overlap.count)
        }
    }
}
