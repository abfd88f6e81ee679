import Multiformats
import PosixIO
import ShardPlanner
import Spill

/// A shard file whose contents are complete under its staging name.
package struct StagedShard: Sendable {
    package let cid: CID
    package let path: String
    package let fileByteCount: Int
    /// Blocks of the data, without the list nodes.
    package let blockCount: Int
    /// Sum of the lengths of those blocks: what ipfs-cluster calls the shard's size.
    package let payloadByteCount: Int
    /// 1, or 2 when the list of blocks has an indirect level.
    package let depth: Int
    /// See `ShardDescription`.
    package var compressedByteCount: Int?
    /// `false` if `ShardStore.install` still has to make the contents durable.
    var isDurable = true
    /// Set while nothing is at `path`.
    package internal(set) var buffered: BufferedFile?
    /// `false` if only the writer's tap has received them.
    package internal(set) var hasContents = true
    /// The position of the CARv1 in the file, if a writer has just sealed it.
    package internal(set) var payloadRange = 0..<0

    /// The same shard with its contents at `path`. It blocks.
    ///
    /// - Parameter isDurable: Also syncs the contents.
    package func saved(isDurable: Bool = false) throws -> StagedShard {
        var saved = self
        let file = try saved.buffered.take()?.save()
        if isDurable, !self.isDurable {
            try (file ?? FileDescriptor(path, for: .read)).synchronizeData()
            saved.isDurable = true
        }
        return saved
    }

    /// Opens the file for sending it.
    package func open() throws -> ShardFile {
        precondition(buffered == nil, "the file has been saved")
        return
            try ShardFile(path: path, copy: ShardCopyID(shard: cid, generation: 0), serial: 0)
    }
}

/// What a shard holds, as its description says it.
package struct ShardContents: Sendable {
    let blockCount: Int
    let payloadByteCount: Int
    let depth: Int
    var compressedByteCount: Int?
}

/// The bytes before `rest`, which is shorter than 4096 bytes, are durable once `synced` succeeds.
package typealias ShardFlush = (rest: [UInt8], synced: Task<Void, any Error>)

/// Writes one shard to a staging file, in one pass. One task uses it.
///
/// A writer that goes on with the file of an earlier one is first told again of all that is in the file
/// (`skip`), and then `resume`d.
package final class ShardWriter {
    private let path: String
    private let segments: SegmentWriter
    /// It counts what the file has, and cannot write before it is resumed.
    package private(set) var isRepeating: Bool
    /// Reused for the head of each section.
    private var head: [UInt8] = []
    private var index: ShardIndexBuilder
    package private(set) var blockCount = 0
    package private(set) var payloadByteCount = 0
    /// What the envelopes save; `nil` while there is none.
    private var savedByteCount: Int?
    /// The position in the CARv1 and the content length of the newest section.
    private var lastSection = (offset: 0, byteCount: 0)
    private var compressedByteCount: Int? { savedByteCount.map { payloadByteCount - $0 } }
    private var depth: Int { blockCount > ListNode.maximumLinks ? 2 : 1 }
    /// Length up to which disk space may be asked for ahead of the writes: what is reserved.
    package var reservedByteCount = 0 {
        didSet { segments.preallocationLimit = reservedByteCount }
    }

    package convenience init(
        path: String, file: FileDescriptor?, pool: SegmentPool, workers: WorkerPool,
        scratch: any ScratchSpace
    ) async throws {
        try await self.init(
            path: path, segments: SegmentWriter(file: file, pool: pool, workers: workers),
            isRepeating: file == nil, scratch: scratch)
    }

    init(path: String, segments: SegmentWriter, isRepeating: Bool, scratch: any ScratchSpace)
        async throws
    {
        self.path = path
        self.segments = segments
        index = ShardIndexBuilder(scratch: scratch)
        self.isRepeating = isRepeating
        if isRepeating {
            segments.skip(ShardFormat.firstSectionOffset)
        } else {
            try await append([UInt8](repeating: 0, count: ShardFormat.firstSectionOffset))
        }
    }

    /// Length of the file if the shard were sealed now, list nodes not counted.
    package var fileByteCount: Int {
        segments.byteCount + index.byteCount
    }

    package func attach(_ tap: any ShardTap) {
        precondition(!isRepeating && blockCount == 0, "a tap needs the file from its first byte")
        segments.tap = tap
    }

    /// Declares the file a spool that need not survive a crash.
    package func makeTransient() { segments.makeTransient() }

    /// Declares that the tap's receivers keep the shard, so that no file is needed.
    package func omitFile() { segments.omitFile() }

    /// Appends a block, given as the runs of bytes it consists of.
    package func append(
        _ cid: CID, _ prefix: UnsafeRawBufferPointer, _ payload: UnsafeRawBufferPointer,
        _ suffix: UnsafeRawBufferPointer
    ) async throws {
        let byteCount = prefix.count + payload.count + suffix.count
        try await appendSection(cid, byteCount, prefix, payload, suffix)
        blockCount += 1
        payloadByteCount += byteCount
    }

    /// Indexes and counts the block in the newest section, which is its envelope.
    package func declareEnvelope(of block: CID, blockByteCount: Int) throws {
        try index.add(block, offset: lastSection.offset)
        payloadByteCount += blockByteCount - lastSection.byteCount
        savedByteCount = (savedByteCount ?? 0) + blockByteCount - lastSection.byteCount
    }

    /// Appends a leaf of the shard's list node, which is complete before the shard is.
    package func append(listNode: ListNodeBlock) async throws {
        try await appendListNode(listNode)
    }

    /// Starts making what was appended durable. Appending may continue meanwhile.
    package func flush() async throws -> ShardFlush { try await segments.flush() }

    // MARK: Going on

    /// Counts a block that the file has already.
    package func skip(_ cid: CID, blockByteCount: Int) throws {
        try skipSection(cid, blockByteCount)
        blockCount += 1
        payloadByteCount += blockByteCount
    }

    /// Counts a leaf of the shard's list node that the file has already.
    package func skip(listNode: ListNodeBlock) throws {
        try skipSection(listNode.cid, listNode.bytes.count)
    }

    /// Goes on behind what was skipped.
    ///
    /// - Parameter rest: That of the last `flush`; `nil` when the file was sealed after it.
    package func resume(rest: [UInt8]?) async throws {
        try await segments.resume(path, rest: rest)
        isRepeating = false
    }

    /// Where the sections end that were appended or skipped.
    package var payloadEnd: Int { segments.byteCount }

    /// What the shard holds so far.
    package var contents: ShardContents {
        ShardContents(
            blockCount: blockCount, payloadByteCount: payloadByteCount, depth: depth,
            compressedByteCount: compressedByteCount)
    }

    private func beginSection(_ cid: CID, _ byteCount: Int) throws {
        lastSection = (segments.byteCount - ShardFormat.payloadOffset, byteCount)
        try index.add(cid, offset: lastSection.offset)
    }

    private func skipSection(_ cid: CID, _ byteCount: Int) throws {
        try beginSection(cid, byteCount)
        segments.skip(CARWriter.sectionByteCount(cid, blockByteCount: byteCount))
    }

    // MARK: Sections

    /// Whether `allocateSection` can use the open segment.
    func segmentFits(_ section: ShardSectionHead) -> Bool {
        section.byteCount + section.blockByteCount <= segments.room
    }

    var pool: SegmentPool { segments.pool }

    /// Appends a section head and returns contiguous space for its block, which the caller must fill
    /// before the next call. The space is valid as long as the segment is referenced.
    func allocateSection(
        _ section: ShardSectionHead, isListNode: Bool
    ) async throws -> (space: UnsafeMutableRawBufferPointer, segment: AlignedBuffer) {
        if !segmentFits(section) { try await segments.startNewSegment() }
        try beginSection(section.cid, section.blockByteCount)
        head.removeAll(keepingCapacity: true)
        CARWriter.appendSectionHead(section.cid, blockByteCount: section.blockByteCount, to: &head)
        let byteCount = head.count + section.blockByteCount
        precondition(byteCount <= segments.room, "a segment holds the largest section")
        let start = head.withUnsafeBytes { Self.copy($0, to: segments.nextByte) }
        segments.advance(byteCount)
        if !isListNode {
            blockCount += 1
            payloadByteCount += section.blockByteCount
        }
        let space = UnsafeMutableRawBufferPointer(start: start, count: section.blockByteCount)
        return (space, segments.current)
    }

    private func appendListNode(_ node: ListNodeBlock) async throws {
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        try await withStableBytes(node.bytes) {
            try await appendSection(node.cid, $0.count, none, $0, none)
        }
    }

    /// Appends the list nodes that are left, root last, writes index and header, and makes the file durable.
    package func seal(listNodes: [ListNodeBlock]) async throws -> StagedShard {
        guard let root = listNodes.last?.cid else {
            preconditionFailure("a shard has at least its root node")
        }
        return try await seal(root: root, appending: listNodes)
    }

    /// - Parameter listNodes: The closing list nodes that the file does not contain yet.
    func seal(root: CID, appending listNodes: [ListNodeBlock]) async throws -> StagedShard {
        segments.tap?.endBlocks(at: segments.byteCount)
        for node in listNodes { try await appendListNode(node) }
        let payloadEnd = segments.byteCount
        try await index.write { try await self.append($0) }
        let header =
            CARv2.Header(dataByteCount: UInt64(payloadEnd - ShardFormat.payloadOffset)).encoded
            + CARHeader(roots: [root]).encoded
        precondition(header.count == ShardFormat.firstSectionOffset)
        let fileByteCount = segments.byteCount
        let buffered = try await segments.finish(header: header, payloadEnd: payloadEnd)
        return StagedShard(
            cid: root, path: path, fileByteCount: fileByteCount, blockCount: blockCount,
            payloadByteCount: payloadByteCount, depth: depth,
            compressedByteCount: compressedByteCount, isDurable: segments.isDurable,
            buffered: buffered, hasContents: !segments.hasDiscardedBytes,
            payloadRange: ShardFormat.payloadOffset..<payloadEnd)
    }

    /// Waits for writes under way; the staging file is left to be removed.
    package func abandon() async {
        await segments.abandon()
    }

    private func appendSection(
        _ cid: CID, _ byteCount: Int, _ prefix: UnsafeRawBufferPointer,
        _ payload: UnsafeRawBufferPointer, _ suffix: UnsafeRawBufferPointer
    ) async throws {
        try beginSection(cid, byteCount)
        let sectionByteCount = CARWriter.sectionByteCount(cid, blockByteCount: byteCount)
        head.removeAll(keepingCapacity: true)
        CARWriter.appendSectionHead(cid, blockByteCount: byteCount, to: &head)
        guard sectionByteCount <= segments.room else {
            try await append(head)
            try await segments.append(prefix)
            try await segments.append(payload)
            return try await segments.append(suffix)
        }
        var next = segments.nextByte
        head.withUnsafeBytes { next = Self.copy($0, to: next) }
        next = Self.copy(prefix, to: next)
        next = Self.copy(payload, to: next)
        next = Self.copy(suffix, to: next)
        segments.advance(sectionByteCount)
    }

    private static func copy(
        _ bytes: UnsafeRawBufferPointer, to destination: UnsafeMutableRawPointer
    ) -> UnsafeMutableRawPointer {
        guard let base = bytes.baseAddress else { return destination }
        destination.copyMemory(from: base, byteCount: bytes.count)
        return destination + bytes.count
    }

    private func append(_ bytes: [UInt8]) async throws {
        try await withStableBytes(bytes) { try await segments.append($0) }
    }

    /// Lends an array's bytes to code that suspends, at an address that stays the same.
    private func withStableBytes(
        _ bytes: [UInt8], _ body: (UnsafeRawBufferPointer) async throws -> Void
    ) async throws {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: bytes)
        try await body(UnsafeRawBufferPointer(copy))
    }
}
