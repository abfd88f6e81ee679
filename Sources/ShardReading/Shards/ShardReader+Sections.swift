import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import ShardStorage
import Spill

extension ShardReader {
    private struct MalformedIndex: Error {}

    /// Larger shards are listed in scratch files.
    private static let memoryBlockLimit = 1 << 16
    private static let pieceByteCount = 4 << 20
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
        let scratch: any ScratchSpace =
            description.blockCount <= Self.memoryBlockLimit
            ? MemoryScratch() : environment.storage.scratch
        do {
            return try await indexedSections(of: description, at: placement, scratch: scratch)
        } catch let failure as ReadFailure {
            throw failure.error(for: shard)
        } catch  where error is MalformedIndex || error is MultihashIndexError || error is CARError
        {
            let sections = try ListedSections(scratch: scratch)
            try await scan(shard) { try sections.append($0.map(ListedSection.init)) }
            return sections
        }
    }

    func indexedSections(
        of shard: ShardDescription, at placement: Placement, scratch: any ScratchSpace
    ) async throws -> ListedSections {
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
        // This task waits while the worker has the file.
        nonisolated(unsafe) let index = try scratch.makeFile()
        for start in stride(from: end, to: shard.fileByteCount, by: Self.pieceByteCount) {
            let piece = try await read(
                start..<min(start + Self.pieceByteCount, shard.fileByteCount))
            _ = try piece.withUnsafeReadableBytes(index.append)
        }
        return try await environment.storage.hashers.run {
            let first = try head.withUnsafeReadableBytes(Self.firstEnvelope)
            let rows = try Self.rows(of: index, before: end, scratch: scratch)
            let sections = try ListedSections(scratch: scratch)
            try Self.list(rows, of: shard, first: first, in: sections)
            return sections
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

    /// The rows of a digest index in ascending order, each as a file offset and a key.
    private static func rows(of file: any ScratchFile, before end: Int, scratch: any ScratchSpace)
        throws -> SortedRecords
    {
        let sorter = ExternalSorter(scratch: scratch, memoryByteLimit: 8 << 20)
        let index = try MultihashIndex(byteCount: file.byteCount, read: file.read)
        try index.forEachRow(read: file.read) { function, digest, offset in
            guard offset < end - CARv2.Header.byteCount else { throw MalformedIndex() }
            let cid = CID(version: .v1, codec: .raw, hashFunction: function, digest: digest)
            let row = ((Int(offset) + CARv2.Header.byteCount).bigEndian, cid.multihashKey32)
            try withUnsafeBytes(of: row, sorter.add)
        }
        return try sorter.takeSorted()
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

    private static func list(
        _ rows: SortedRecords, of shard: ShardDescription, first: BlockEnvelope?,
        in sections: ListedSections
    ) throws {
        var start = ShardFormat.firstSectionOffset
        // Of the section at `start`. An envelope has two rows.
        var keys: [Key32] = []
        var (sectionCount, blockCount) = (0, 0)
        while let row = try rows.next() {
            let offset = Int(bigEndian: row.loadUnaligned(as: Int.self))
            if offset != start {
                guard !keys.isEmpty, sectionCount > 0 || (keys.count == 2) == (first != nil) else {
                    throw MalformedIndex()
                }
                // A full list node follows the first block of the next one.
                let position = blockCount + max(0, blockCount - 1) / ListNode.maximumLinks
                if blockCount < shard.blockCount, sectionCount == position {
                    let known = blockCount == 0 ? first?.blockByteCount : nil
                    try sections.append(listing(keys, at: start..<offset, blockByteCount: known))
                    blockCount += 1
                }
                sectionCount += 1
                start = offset
                keys.removeAll(keepingCapacity: true)
            }
            keys.append(row.loadUnaligned(fromByteOffset: 8, as: Key32.self))
            guard keys.count <= 2 else { throw MalformedIndex() }
        }
        // The last section is the root of the list, which the loop has not counted.
        let leafCount = (shard.blockCount + ListNode.maximumLinks - 1) / ListNode.maximumLinks
        guard sectionCount + 1 == shard.blockCount + leafCount + shard.depth - 1,
            blockCount == shard.blockCount
        else { throw MalformedIndex() }
    }

    private static func listing(_ keys: [Key32], at range: Range<Int>, blockByteCount: Int?) throws
        -> [ListedSection]
    {
        guard range.count <= 2 * BlockEnvelope.maximumByteCount else { throw MalformedIndex() }
        let envelope = keys.count == 2 ? try envelopeByteCount(inSectionOf: range.count) : nil
        return keys.map {
            ListedSection(
                key: $0, end: range.upperBound, byteCount: range.count, envelopeByteCount: envelope,
                blockByteCount: blockByteCount)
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
            key: location.cid.multihashKey32, end: end, byteCount: byteCount,
            envelopeByteCount: location.envelopeByteCount,
            blockByteCount: location.envelopeByteCount == nil ? nil : location.byteCount)
    }
}
