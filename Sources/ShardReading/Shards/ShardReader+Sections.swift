import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage

/// Where a shard file has a block, according to the digest index at its end.
package struct ListedSection: Equatable, Sendable {
    package let key: Key32
    /// Includes the section's length and CID.
    package let range: Range<Int>
    /// Set if the section holds an envelope.
    package let envelopeByteCount: Int?
    /// Set for an envelope whose header has been read.
    package let blockByteCount: Int?
}

/// The sections of one shard, made on demand, because a shard of small files has millions.
package struct ListedSections: RandomAccessCollection, Sendable {
    package let startIndex = 0
    package let endIndex: Int
    fileprivate let section: @Sendable (Int) -> ListedSection

    package subscript(position: Int) -> ListedSection { section(position) }
}

extension ShardReader {
    private struct MalformedIndex: Error {}

    private typealias IndexRow = (offset: Int, key: Key32)

    private static let headByteCount =
        ShardFormat.firstSectionOffset + Varint.maximumByteCount + CID.maximumByteCount
        + BlockEnvelope.maximumHeaderByteCount
    private static let envelopeCIDByteCount =
        EnvelopeSection(digest: Array(repeating: 0, count: 32), byteCount: 0).cid.byteCount

    /// Lists the data sections of a shard from its header and digest index, without reading blocks.
    ///
    /// The shard's CID does not cover the index, so the caller checks each length against another
    /// source. An envelope is listed twice: by its own digest and by that of its block. If the index
    /// is malformed, the shard is scanned instead.
    package func sections(of shard: CID) async throws -> ListedSections {
        let placement = try await placement(of: [shard])
        guard let description = placement.shards[shard]?.description else {
            throw BlockReadError.notFound(shard)
        }
        do {
            return try await indexedSections(of: description, at: placement)
        } catch let failure as ReadFailure {
            throw failure.error(for: shard)
        } catch  where error is MalformedIndex || error is MultihashIndexError || error is CARError
        {
            var sections: [ListedSection] = []
            try await scan(shard) { sections += $0.map(ListedSection.init) }
            return ListedSections(endIndex: sections.count) { [sections] in sections[$0] }
        }
    }

    private func indexedSections(of shard: ShardDescription, at placement: Placement) async throws
        -> ListedSections
    {
        func read(_ range: Range<Int>) async throws -> ByteBuffer {
            try await fetch([ShardRange(shard: shard.cid, range: range)], at: placement)[0].get()
                .bytes
        }
        let head = try await read(0..<min(Self.headByteCount, shard.fileByteCount))
        let isCoded = head.readableBytesView.prefix(FragmentLayout.headerByteCount).allSatisfy {
            $0 == 0
        }
        let start = isCoded ? try await headers(inFragmentsOf: shard.cid, at: placement) : head
        let header = try start.withUnsafeReadableBytes { try CARv2.Header(decoding: $0) }
        let end = Int(clamping: header.indexOffset)
        guard (shard.storedByteCount..<shard.fileByteCount).contains(end) else {
            throw MalformedIndex()
        }
        // The bytes of the index are freed before the sections are allocated.
        func readRows() async throws -> [IndexRow] {
            let index = try await read(end..<shard.fileByteCount)
            return try await environment.storage.hashers.run {
                try index.withUnsafeReadableBytes(Self.rows)
            }
        }
        let rows = try await readRows()
        return try await environment.storage.hashers.run {
            let first = try head.withUnsafeReadableBytes(Self.firstEnvelope)
            return try Self.sections(rows, before: end, of: shard, first: first)
        }
    }

    /// The cells have zeros in place of the CAR headers, which end the trailer of every fragment.
    private func headers(inFragmentsOf shard: CID, at placement: Placement) async throws
        -> ByteBuffer
    {
        guard let route = placement.routes[shard], case .fragments(let layout, _) = route else {
            throw MalformedIndex()
        }
        let range = layout.trailerSectionRange.suffix(FragmentLayout.headerByteCount)
        for file in route.files {
            let read = try await files.read(
                [FileRange(file: file, range: range)], from: placement.holders)
            if case .read(let bytes, _) = read[0] { return bytes }
        }
        throw MalformedIndex()
    }

    /// The rows of a digest index, ascending by file offset.
    private static func rows(_ bytes: UnsafeRawBufferPointer) throws -> [IndexRow] {
        func read(_ offset: UInt64, _ target: UnsafeMutableRawBufferPointer) {
            target.copyBytes(from: bytes[Int(offset)...].prefix(target.count))
        }
        var rows: [IndexRow] = []
        rows.reserveCapacity(bytes.count / MemoryLayout<IndexRow>.stride)
        let index = try MultihashIndex(byteCount: UInt64(bytes.count), read: read)
        try index.forEachRow(read: read) { function, digest, offset in
            guard offset < 1 << 48 else { throw MalformedIndex() }
            let cid = CID(version: .v1, codec: .raw, hashFunction: function, digest: digest)
            rows.append((Int(offset) + CARv2.Header.byteCount, cid.multihashKey32))
        }
        rows.sort { $0.offset < $1.offset }
        return rows
    }

    /// Only the first envelope of a shard can hold a node, so its header is always read.
    private static func firstEnvelope(_ head: UnsafeRawBufferPointer) throws -> BlockEnvelope? {
        let section = UnsafeRawBufferPointer(
            rebasing: head.dropFirst(ShardFormat.firstSectionOffset))
        guard let parsed = try? ShardSectionHead.parse(section, offset: 0) else {
            throw MalformedIndex()
        }
        guard parsed.cid.isEnvelope else { return nil }
        let start = UnsafeRawBufferPointer(rebasing: section[parsed.byteCount...])
        guard let envelope = BlockEnvelope(parsing: start) else { throw MalformedIndex() }
        return envelope
    }

    private static func sections(
        _ rows: [IndexRow], before end: Int, of shard: ShardDescription, first: BlockEnvelope?
    ) throws -> ListedSections {
        // The first row of each section. An envelope has two rows.
        let starts = rows.indices.filter { $0 == 0 || rows[$0].offset != rows[$0 - 1].offset }
        let leafCount = (shard.blockCount + ListNode.maximumLinks - 1) / ListNode.maximumLinks
        guard starts.count == shard.blockCount + leafCount + shard.depth - 1,
            rows[0].offset == ShardFormat.firstSectionOffset, rows[rows.count - 1].offset < end,
            (starts.dropFirst().first == 2) == (first != nil)
        else { throw MalformedIndex() }
        var entries: [(row: Int, byteCount: Int32, envelopeByteCount: Int32)] = []
        entries.reserveCapacity(rows.count)
        for number in 0..<shard.blockCount {
            // A full list node follows the first block of the next one.
            let position = number + max(0, number - 1) / ListNode.maximumLinks
            let own = starts[position]..<starts[position + 1]
            let range = rows[own.lowerBound].offset..<rows[own.upperBound].offset
            guard own.count <= 2, range.count <= 2 * BlockEnvelope.maximumByteCount else {
                throw MalformedIndex()
            }
            let envelope = own.count == 2 ? try envelopeByteCount(inSectionOf: range.count) : 0
            for row in own { entries.append((row, Int32(range.count), Int32(envelope))) }
        }
        return ListedSections(endIndex: entries.count) { [entries] position in
            let entry = entries[position]
            let (offset, key) = rows[entry.row]
            return ListedSection(
                key: key, range: offset..<offset + Int(entry.byteCount),
                envelopeByteCount: entry.envelopeByteCount == 0
                    ? nil : Int(entry.envelopeByteCount),
                blockByteCount: offset == rows[0].offset ? first?.blockByteCount : nil)
        }
    }

    private static func envelopeByteCount(inSectionOf byteCount: Int) throws -> Int {
        let prefix = (1...4).first {
            byteCount > $0 && Varint.byteCount(UInt64(byteCount - $0)) == $0
        }
        guard let prefix, byteCount - prefix > envelopeCIDByteCount else { throw MalformedIndex() }
        return byteCount - prefix - envelopeCIDByteCount
    }
}

extension ListedSection {
    fileprivate init(_ block: ScannedBlock) {
        let (location, end) = (block.location, block.location.range.upperBound)
        let byteCount = CARWriter.sectionByteCount(
            block.section, blockByteCount: location.range.count)
        self.init(
            key: location.cid.multihashKey32, range: end - byteCount..<end,
            envelopeByteCount: location.envelopeByteCount,
            blockByteCount: location.envelopeByteCount == nil ? nil : location.byteCount)
    }
}
