import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import Zstandard

/// Reads a shard file from front to back and compares all that is in it with what it should be: every block with its
/// CID, their order with the CID of the shard, header and index with the blocks.
///
/// It reads what is on the disk, not what the page cache has kept of it, where the file system allows that. Its calls
/// block and belong on a worker.
///
/// `@unchecked Sendable`: one task at a time uses it.
package final class ShardInspection: @unchecked Sendable {
    private let file: ShardFile
    private let description: ShardDescription
    /// Holds the largest section, or one batch of blocks with their section heads.
    private let windowByteCount: Int
    private let reader: ShardFileReader
    private var order: ShardOrder
    private var entries = IndexDigest()
    private var position: Int

    /// - Parameter description: What the state says of the shard.
    /// - Throws: `ShardFileError` where the file is damaged at first sight, and what keeps it from being read.
    package init(
        _ file: ShardFile, _ description: ShardDescription, laneCount: Int = BatchSHA256.laneCount
    ) throws {
        self.file = file
        self.description = description
        let batchByteCount = BatchSHA256.batchByteCount(
            blockByteCount: file.byteCount / max(1, description.blockCount), laneCount: laneCount)
        windowByteCount = max(
            SegmentPool.segmentByteCount, batchByteCount + SegmentWriter.alignment)
        reader = file.makeReader().resized(to: min(file.byteCount, windowByteCount))
        order = ShardOrder(blockCount: description.blockCount)
        position = file.payloadRange.lowerBound
        guard file.byteCount == description.fileByteCount else {
            throw damaged("it has \(file.byteCount) bytes, expected \(description.fileByteCount)")
        }
        try checkHeader()
    }

    private func checkHeader() throws {
        let payload = file.payloadRange
        let expected =
            CARv2.Header(dataByteCount: UInt64(payload.count)).encoded
            + CARHeader(roots: [description.cid]).encoded
        guard payload.upperBound <= file.byteCount, expected.count <= file.byteCount else {
            throw damaged("its data extends past the end of the file")
        }
        let found = try readingDisk { try reader.read(0..<expected.count) }
        guard found.elementsEqual(expected), payload.upperBound > expected.count else {
            throw damaged("its header does not match its content")
        }
    }

    /// Reads and checks the next piece.
    ///
    /// - Returns: How many bytes that were; 0 when all is read and the file is whole.
    /// - Throws: `ShardFileError` for damage, and what keeps the file from being read.
    package func advance() throws -> Int {
        let end = file.payloadRange.upperBound
        guard position < end else { return 0 }
        let start = max(position, ShardFormat.firstSectionOffset)
        let window = try readingDisk {
            try reader.read(start..<min(end, start + windowByteCount))
        }
        let previous = position
        do {
            position = try start + checkSections(in: window, at: start)
            if position == end { _ = try order.finish(as: description.cid) }
        } catch let error as ZstdError {
            throw error
        } catch {
            throw damaged("\(error)")
        }
        if position == end { try checkIndex() }
        return position - previous
    }

    /// Verifies the complete sections in `window` and returns their total length.
    private func checkSections(in window: UnsafeRawBufferPointer, at start: Int) throws -> Int {
        var sections = BlockBatch<BorrowedSection>()
        var rest = window
        var offset = UInt64(start - ShardFormat.payloadOffset)
        while let head = try ShardSectionHead.parse(rest, offset: offset) {
            let end = head.byteCount + head.blockByteCount
            guard end <= rest.count else { break }
            let block = UnsafeRawBufferPointer(rebasing: rest[head.byteCount..<end])
            sections.append(BorrowedSection(cid: head.cid, block: block, offset: offset))
            _ = try order.take(head.cid)
            head.cid.withDigest { entries.add(head.cid.hashFunction, $0, offset: offset) }
            rest = UnsafeRawBufferPointer(rebasing: rest[end...])
            offset += UInt64(end)
        }
        guard !sections.isEmpty else { throw ShardContentError.truncated(offset: offset) }
        try sections.verify()
        try checkEnvelopes(sections.blocks.filter(\.cid.isEnvelope))
        return window.count - rest.count
    }

    /// Without libzstd, the CIDs of the envelopes still prove that the file is as it was written.
    private func checkEnvelopes(_ sections: [BorrowedSection]) throws {
        var (blocks, memory) = (BlockBatch<BorrowedSection>(), [AlignedBuffer]())
        let decodes = !sections.isEmpty && (try? BlockCodec.checkAvailable()) != nil
        for (number, section) in sections.enumerated() {
            let cid = try section.envelope().block
            cid.withDigest { entries.add(cid.hashFunction, $0, offset: section.offset) }
            guard decodes else { continue }
            let (block, buffer) = try section.opened()
            blocks.append(block)
            memory.append(buffer)
            guard blocks.isFull || number == sections.count - 1 else { continue }
            try withExtendedLifetime(memory) { try blocks.verify() }
            (blocks, memory) = (BlockBatch(), [])
        }
    }

    /// The index has a row for each section, in the order in which it is searched.
    private func checkIndex() throws {
        var found = IndexDigest()
        var last: (function: HashFunction, digest: [UInt8])?
        try readingDisk {
            try file.forEachIndexRow { function, digest, offset in
                if let last, last.function == function, last.digest.count == digest.count,
                    digest.lexicographicallyPrecedes(last.digest)
                {
                    throw damaged("its index is out of order")
                }
                last = (function, Array(digest))
                found.add(function, digest, offset: offset)
            }
        }
        guard found == entries else { throw damaged("its index does not match its blocks") }
    }

    private func damaged(_ reason: String) -> ShardFileError { .damaged(path: file.path, reason) }

    /// Takes places of the disk that cannot be read for damage of the file.
    private func readingDisk<Result>(_ body: () throws -> Result) throws -> Result {
        do {
            return try body()
        } catch let error as IOError where !error.isOfProcess {
            throw ShardFileError.unreadable(path: file.path, error)
        }
    }
}

/// The sum of the hashes of index rows: the same for the same rows in any order.
private struct IndexDigest: Equatable {
    private var count = 0
    private var sum = 0

    mutating func add(_ function: HashFunction, _ digest: UnsafeRawBufferPointer, offset: UInt64) {
        var hasher = Hasher()
        hasher.combine(function.rawValue)
        hasher.combine(bytes: digest)
        hasher.combine(offset)
        count += 1
        sum &+= hasher.finalize()
    }
}
