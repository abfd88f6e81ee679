import ErasureCoding
import Multiformats
import NIOCore
import ShardPlanner
import ShardStorage

/// A fragment computed from k others, in `ShardFraming.stream`. The final frame names the CID
/// recorded in the state, so intake rejects any other result.
struct RebuiltFragment: AsyncSequence, Sendable {
    let cid: CID
    let number: Int
    let rows: FragmentRowReader

    func makeAsyncIterator() -> Iterator { Iterator(cid: cid, number: number, rows: rows) }

    struct Iterator: AsyncIteratorProtocol {
        let cid: CID
        let number: Int
        var rows: FragmentRowReader
        let framer = FragmentFramer()
        var nextRow = 0

        mutating func next() async throws -> ByteBuffer? {
            let row = nextRow
            guard row < rows.layout.rowCount else { return nil }
            nextRow += 1
            let (cell, trailer) = try await rows.read(row: row) { [number] input in
                let cell = try input.decoder.rebuild(
                    fragment: number, row: row, sections: input.sections)
                return (cell, input.trailer)
            }
            var piece = try framer.frame(cell)
            if nextRow == rows.layout.rowCount {
                piece.writeImmutableBuffer(try framer.frame(trailer.block(forFragment: number)))
                piece.writeBytes(ShardFraming.finalFrame(shard: cid))
            }
            return piece
        }
    }
}
