import ErasureCoding
import Multiformats
import NIOCore
import ShardPlanner

/// The CARv1 of a shard, decoded from k fragments and not yet checked against its block CIDs.
struct DecodedShard: AsyncSequence, Sendable {
    let rows: FragmentRowReader

    func makeAsyncIterator() -> Iterator { Iterator(rows: rows) }

    struct Iterator: AsyncIteratorProtocol {
        var rows: FragmentRowReader
        var nextRow = 0

        /// Rows that hold only the file's index yield an empty buffer.
        mutating func next() async throws -> ByteBuffer? {
            let row = nextRow
            guard row < rows.layout.rowCount else { return nil }
            nextRow += 1
            let range = rows.layout.shardRange(row: row)
            return try await rows.read(row: row) { input -> ByteBuffer in
                let header = input.trailer.header
                let car = try header.prefix(CARv2.Header.byteCount).withUnsafeBytes {
                    try CARv2.Header(decoding: $0)
                }
                let bytes = try input.decoder.shardBytes(
                    row: row, sections: input.sections, header: header)
                let start = Int(clamping: car.dataOffset) - range.lowerBound
                let end = Int(clamping: car.indexOffset) - range.lowerBound
                return ByteBuffer(
                    bytes: bytes.prefix(Swift.max(0, end)).dropFirst(Swift.max(0, start)))
            }
        }
    }
}
