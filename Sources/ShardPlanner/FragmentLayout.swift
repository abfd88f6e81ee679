import Multiformats

/// Maps the bytes of an erasure-coded shard file to offsets in its fragment files (RFC 0021).
///
/// The shard file is cut into rows of `dataCount` cells. The last row has shorter cells, so padding
/// is less than `dataCount` bytes. A fragment is itself a shard file, with one raw block per row and
/// a trailer block. All fragments of a shard have the same size and offsets.
package struct FragmentLayout: Equatable, Sendable {
    /// Consecutive shard bytes within one cell of a data fragment.
    package struct Piece: Equatable, Sendable {
        package let fragment: Int
        package let row: Int
        package let shardOffset: Int
        /// Offsets in the fragment file.
        package let fileRange: Range<Int>
    }

    package static let cellByteCount = 256 << 10
    package static let maximumFragmentCount = 32
    /// The CAR headers of a shard file. They are known last, so they are encoded as zeros and stored
    /// in the trailer.
    package static let headerByteCount = 110
    /// The position that precedes each cell in its block and makes the block unique.
    package static let prefixByteCount = 8
    package static let trailerByteCount = 32 + headerByteCount
    /// Every CID in a fragment is a CIDv1 with a SHA-256 digest.
    package static let cidByteCount = 36

    package let dataCount: Int
    package let parityCount: Int
    /// Length of the shard file.
    package let shardByteCount: Int

    package static func isValid(dataCount: Int, parityCount: Int) -> Bool {
        dataCount >= 1 && parityCount >= 1 && dataCount <= maximumFragmentCount - parityCount
    }

    package init(dataCount: Int, parityCount: Int, shardByteCount: Int) {
        precondition(dataCount >= 1 && shardByteCount >= 0, "invalid fragment layout")
        self.dataCount = dataCount
        self.parityCount = parityCount
        self.shardByteCount = shardByteCount
    }

    package var fragmentCount: Int { dataCount + parityCount }
    package var rowCount: Int { Self.divideRoundingUp(shardByteCount, by: rowByteCount) }
    private var rowByteCount: Int { dataCount * Self.cellByteCount }

    // MARK: Size of a fragment

    /// The cells and the trailer.
    package var blockCount: Int { rowCount + 1 }
    package var depth: Int { blockCount > ListNode.maximumLinks ? 2 : 1 }

    package var payloadByteCount: Int {
        Self.divideRoundingUp(shardByteCount, by: dataCount) + rowCount * Self.prefixByteCount
            + Self.trailerByteCount
    }

    /// Exact length of each fragment file. It never decreases as `shardByteCount` grows.
    package var fileByteCount: Int {
        let (fullLeaves, rest) = rowCount.quotientAndRemainder(dividingBy: ListNode.maximumLinks)
        let blocks =
            cellSectionsByteCount(before: rowCount) + Self.sectionByteCount(Self.trailerByteCount)
        let listNodes =
            fullLeaves * Self.fullLeafByteCount + Self.listSectionByteCount(links: rest + 1)
            + (depth == 2 ? Self.listSectionByteCount(links: fullLeaves + 1) : 0)
        let index = 30 + 40 * (blockCount + fullLeaves + depth)
        return Self.headerByteCount + blocks + listNodes + index
    }

    // MARK: Offsets

    /// The bytes of the shard file that a row encodes.
    package func shardRange(row: Int) -> Range<Int> {
        let start = row * rowByteCount
        return start..<start + min(rowByteCount, shardByteCount - start)
    }

    /// A row's CAR section in a fragment file: length, CID, prefix and cell.
    package func sectionRange(row: Int) -> Range<Int> {
        let start = sectionOffset(block: row)
        return start..<start + Self.sectionByteCount(Self.prefixByteCount + cellWidth(row: row))
    }

    package func cellRange(row: Int) -> Range<Int> {
        let end = sectionRange(row: row).upperBound
        return end - cellWidth(row: row)..<end
    }

    package var trailerSectionRange: Range<Int> {
        let start = sectionOffset(block: rowCount)
        return start..<start + Self.sectionByteCount(Self.trailerByteCount)
    }

    /// Splits a range of the shard file at cell boundaries, in ascending order.
    ///
    /// Bytes outside the file have no piece.
    package func pieces(of range: Range<Int>) -> [Piece] {
        var pieces: [Piece] = []
        var rest = range.clamped(to: 0..<shardByteCount)
        while let offset = rest.first {
            let (row, inRow) = offset.quotientAndRemainder(dividingBy: rowByteCount)
            let cell = cellRange(row: row)
            let (fragment, inCell) = inRow.quotientAndRemainder(dividingBy: cell.count)
            let start = cell.lowerBound + inCell
            let count = min(cell.count - inCell, rest.count)
            pieces.append(
                Piece(
                    fragment: fragment, row: row, shardOffset: offset,
                    fileRange: start..<start + count))
            rest = offset + count..<rest.upperBound
        }
        return pieces
    }

    /// Length of the CAR section of a fragment's block.
    package static func sectionByteCount(_ blockByteCount: Int) -> Int {
        let content = cidByteCount + blockByteCount
        return Varint.byteCount(UInt64(content)) + content
    }

    private func cellWidth(row: Int) -> Int {
        Self.divideRoundingUp(shardRange(row: row).count, by: dataCount)
    }

    /// A full list leaf is written after the first block that does not fit into it.
    private func sectionOffset(block: Int) -> Int {
        let leaves = max(block - 1, 0) / ListNode.maximumLinks
        return Self.headerByteCount + cellSectionsByteCount(before: block)
            + leaves * Self.fullLeafByteCount
    }

    private func cellSectionsByteCount(before block: Int) -> Int {
        guard block > 0 else { return 0 }
        return (block - 1) * Self.sectionByteCount(Self.prefixByteCount + Self.cellByteCount)
            + Self.sectionByteCount(Self.prefixByteCount + cellWidth(row: block - 1))
    }

    private static let fullLeafByteCount = listSectionByteCount(links: ListNode.maximumLinks)

    /// A DAG-CBOR map entry has a 1-byte key head, a decimal key and a 41-byte link.
    private static func listSectionByteCount(links: Int) -> Int {
        let head = links < 24 ? 1 : links < 256 ? 2 : 3
        var digits = links
        for power in [10, 100, 1000] where links > power { digits += links - power }
        return sectionByteCount(head + 42 * links + digits)
    }

    private static func divideRoundingUp(_ value: Int, by divisor: Int) -> Int {
        value == 0 ? 0 : (value - 1) / divisor + 1
    }
}
