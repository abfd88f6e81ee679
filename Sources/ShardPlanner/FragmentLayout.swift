import Multiformats

/// Maps the bytes of an erasure-coded shard file to offsets in its fragment files (RFC 0021).
///
/// The shard file is cut into rows of `dataCount` cells. The last row has shorter cells, so padding
/// is less than `dataCount` bytes. A fragment is itself a shard file, with one raw block per row and
/// a trailer block. All fragments of a coding have the same size and offsets.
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
    /// The trailer and the list nodes have a CIDv1 with a SHA-256 digest.
    package static let cidByteCount = 36

    package let dataCount: Int
    package let parityCount: Int
    /// Length of the shard file.
    package let shardByteCount: Int
    package let format: FragmentFormat

    package static func isValid(dataCount: Int, parityCount: Int) -> Bool {
        dataCount >= 1 && parityCount >= 1 && dataCount <= maximumFragmentCount - parityCount
    }

    package init(dataCount: Int, parityCount: Int, shardByteCount: Int, format: FragmentFormat) {
        precondition(dataCount >= 1 && shardByteCount >= 0, "invalid fragment layout")
        self.dataCount = dataCount
        self.parityCount = parityCount
        self.shardByteCount = shardByteCount
        self.format = format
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
            fullLeaves * fullLeafByteCount + listSectionByteCount(cells: rest, others: 1)
            + (depth == 2 ? listSectionByteCount(cells: 0, others: fullLeaves + 1) : 0)
        return Self.headerByteCount + blocks + listNodes
            + indexByteCount(otherSectionCount: 1 + fullLeaves + depth)
    }

    /// The index has a head for each hash function, and a digest and an offset for each section.
    private func indexByteCount(otherSectionCount: Int) -> Int {
        let functionCount = format == .xxh3Cells && rowCount > 0 ? 2 : 1
        let cellRows = (format.cellDigestByteCount + 8) * rowCount
        return 6 + 24 * functionCount + cellRows + 40 * otherSectionCount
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
        return start..<start + cellSectionByteCount(width: cellWidth(row: row))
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

    /// Length of the CAR section of a trailer or list node.
    package static func sectionByteCount(_ blockByteCount: Int) -> Int {
        framed(cidByteCount + blockByteCount)
    }

    private func cellSectionByteCount(width: Int) -> Int {
        Self.framed(format.cellCIDByteCount + Self.prefixByteCount + width)
    }

    private static func framed(_ contentByteCount: Int) -> Int {
        Varint.byteCount(UInt64(contentByteCount)) + contentByteCount
    }

    private func cellWidth(row: Int) -> Int {
        Self.divideRoundingUp(shardRange(row: row).count, by: dataCount)
    }

    /// A full list leaf is written after the first block that does not fit into it.
    private func sectionOffset(block: Int) -> Int {
        let leaves = max(block - 1, 0) / ListNode.maximumLinks
        return Self.headerByteCount + cellSectionsByteCount(before: block)
            + leaves * fullLeafByteCount
    }

    private func cellSectionsByteCount(before block: Int) -> Int {
        guard block > 0 else { return 0 }
        return (block - 1) * cellSectionByteCount(width: Self.cellByteCount)
            + cellSectionByteCount(width: cellWidth(row: block - 1))
    }

    private var fullLeafByteCount: Int {
        listSectionByteCount(cells: ListNode.maximumLinks, others: 0)
    }

    /// A DAG-CBOR map entry has a 1-byte key head, a decimal key and a link.
    private func listSectionByteCount(cells: Int, others: Int) -> Int {
        let links = cells + others
        let head = links < 24 ? 1 : links < 256 ? 2 : 3
        let digits = links + max(0, links - 10) + max(0, links - 100) + max(0, links - 1000)
        let targets =
            cells * Self.linkByteCount(format.cellCIDByteCount)
            + others * Self.linkByteCount(Self.cidByteCount)
        return Self.sectionByteCount(head + links + digits + targets)
    }

    /// The tag, and a byte string with a zero byte before the CID.
    private static func linkByteCount(_ cidByteCount: Int) -> Int {
        let stringByteCount = 1 + cidByteCount
        return 2 + (stringByteCount < 24 ? 1 : 2) + stringByteCount
    }

    private static func divideRoundingUp(_ value: Int, by divisor: Int) -> Int {
        value == 0 ? 0 : (value - 1) / divisor + 1
    }
}
