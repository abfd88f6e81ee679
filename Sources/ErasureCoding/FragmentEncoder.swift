import NIOCore
import ShardPlanner

/// Cuts a shard file into batches of rows while it is being written. It copies nothing.
package struct FragmentEncoder: Sendable {
    /// 3 MiB, or one row of a wider code. A batch is the unit of hand-offs between threads. A larger
    /// one would leave the server as a burst that fills the link's queue.
    private static let cellsPerBatch = 12

    private let codec: ErasureCodec
    private let format: FragmentFormat
    private let rowsPerBatch: Int
    /// The bytes of the open batch.
    private var runs: [ByteBuffer] = []
    private var firstRow = 0
    private var byteCount = 0

    package init(_ codec: ErasureCodec, format: FragmentFormat) {
        self.codec = codec
        self.format = format
        rowsPerBatch = max(1, Self.cellsPerBatch / codec.fragmentCount)
    }

    /// The layout of the bytes so far.
    package var layout: FragmentLayout {
        FragmentLayout(
            dataCount: codec.dataCount, parityCount: codec.parityCount, shardByteCount: byteCount,
            format: format)
    }

    /// Retains the next bytes of the shard file and returns the batches that they complete.
    ///
    /// The input starts at offset 0. The values of its first `FragmentLayout.headerByteCount` bytes
    /// are ignored.
    package mutating func append(_ bytes: ByteBuffer) -> [RowBatch] {
        let batchByteCount = rowsPerBatch * codec.dataCount * FragmentLayout.cellByteCount
        var complete: [RowBatch] = []
        var rest = bytes
        while let run = rest.readSlice(length: batchByteCount - byteCount % batchByteCount) {
            add(run)
            complete.append(takeBatch())
        }
        if rest.readableBytes > 0 { add(rest) }
        return complete
    }

    /// Returns the last batch, if it is partial, and the trailer of each fragment.
    ///
    /// - Parameter header: The first `FragmentLayout.headerByteCount` bytes of the sealed file.
    package mutating func finish(
        header: [UInt8]
    ) throws(ErasureError) -> (batch: RowBatch?, trailers: [FragmentBlock]) {
        let trailer = try FragmentTrailer(layout: layout, number: 0, header: header)
        let trailers = (0..<codec.fragmentCount).map { trailer.block(forFragment: $0) }
        return (runs.isEmpty ? nil : takeBatch(), trailers)
    }

    private mutating func add(_ run: ByteBuffer) {
        runs.append(run)
        byteCount += run.readableBytes
    }

    private mutating func takeBatch() -> RowBatch {
        defer {
            runs = []
            firstRow += rowsPerBatch
        }
        return RowBatch(codec: codec, layout: layout, firstRow: firstRow, runs: runs)
    }
}
