import Hashing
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

    /// Computes parity on the calling thread, and starts computing the CIDs.
    ///
    /// - Parameter completion: Receives, for each fragment, one block for each row.
    package func encode(
        ticket: HashTicket = HashTicket(),
        completion: @escaping @Sendable ([[FragmentBlock]]) -> Void
    ) {
        let contents = rows.flatMap(cells(row:))
        ticket.submit(contents.map(\.message)) { [count = layout.fragmentCount] digests in
            let blocks = FragmentBlock.blocks(of: contents, digests: digests)
            completion(
                (0..<count).map { fragment in
                    stride(from: fragment, to: blocks.count, by: count).map { blocks[$0] }
                })
        }
    }

    private func cells(row: Int) -> [FragmentBlock.Content] {
        let data = (0..<layout.dataCount).map {
            layout.dataCell(fragment: $0, row: row, read: slices(of:))
        }
        let parity = data.withReadableBytes(codec.parity.cells(from:))
        return (data + parity).enumerated().map {
            FragmentBlock.Content(cell: $1, fragment: $0, row: row, of: layout)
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
