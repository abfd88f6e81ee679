import Multiformats
import NIOCore
import PosixIO
import ShardPlanner

/// Verifies an incoming shard and writes the same file that the sender has. One task uses it.
///
/// Each block is copied once, into the writer's segment, and hashed there while later blocks arrive. A
/// cell's checksum is cheap, and is computed while the copy is still in the processor's cache.
package final class ShardReceiver {
    /// Returns the current reservation, given the number of bytes that the file needs.
    package typealias ReservationLookup = @Sendable (_ neededByteCount: Int) async throws -> Int

    private enum Phase {
        case header(CID)
        case sectionHead
        case block(ShardSectionHead, unfilled: UnsafeMutableRawBufferPointer)
        case finalFrame
    }

    /// The index of a file with up to this many blocks is far from spilling to a scratch file.
    private static let nonblockingBlockCount = 1 << 16

    private let framing: ShardFraming
    private let writer: ShardWriter
    private let verifier: SegmentVerifier?
    private let reservation: ReservationLookup?
    private var phase: Phase
    private var headerReader = CARReader()
    private var order: ShardOrder
    /// The received part of a section head or of the final frame.
    private var partial: [UInt8] = []
    /// The section that is being filled.
    private var section: BorrowedSection?

    /// - Parameters:
    ///   - hashers: `nil` only if this process computed the CIDs from the bytes that it passes.
    ///   - reservation: Consulted when the file outgrows `writer.reservedByteCount`.
    package init(
        _ framing: ShardFraming, writer: ShardWriter, hashers: WorkerPool?,
        reservation: ReservationLookup? = nil
    ) {
        self.framing = framing
        self.writer = writer
        self.reservation = reservation
        verifier = hashers.map {
            SegmentVerifier(pool: writer.pool, hashers: $0)
        }
        switch framing {
        case .archive(let shard, let blockCount):
            phase = .header(shard)
            order = ShardOrder(blockCount: blockCount)
        case .stream:
            phase = .sectionHead
            order = ShardOrder(blockCount: nil)
        }
    }

    /// Consumes a whole body.
    ///
    /// - Parameter executor: The thread that produces the pieces, such as an event loop. They are
    ///   copied there as long as that cannot block it, which saves two wake-ups for each.
    package func take<Body: AsyncSequence>(
        contentsOf body: Body, on executor: (any TaskExecutor)? = nil
    ) async throws where Body.Element == ByteBuffer {
        var pieces = body.makeAsyncIterator()
        let isComplete = try await withTaskExecutorPreference(executor) {
            while writer.blockCount < Self.nonblockingBlockCount {
                guard let piece = try await pieces.next() else { return true }
                try await take(piece)
            }
            return false
        }
        while !isComplete, let piece = try await pieces.next() { try await take(piece) }
    }

    package func take(_ piece: ByteBuffer) async throws {
        var rest = piece
        while rest.readableBytes > 0 {
            switch phase {
            case .header(let shard): try readHeader(of: shard, from: &rest)
            case .sectionHead:
                if let head = try readHead(from: &rest) { try await beginSection(head) }
            case .block(let head, let unfilled): try fill(unfilled, of: head, from: &rest)
            case .finalFrame:
                guard partial.count + rest.readableBytes <= CID.maximumByteCount else {
                    throw ShardContentError.invalidFinalFrame
                }
                partial += rest.readableBytesView
                return
            }
        }
    }

    /// Completes the file in staging.
    package func finish() async throws -> StagedShard {
        let shard = try announcedShard()
        try await verifier?.finish()
        let listNodes = try order.finish(as: shard)
        try await reserve(
            listNodes.reduce(0) {
                $0 + ShardFormat.byteCount(of: $1.cid, blockByteCount: $1.bytes.count)
            })
        return try await writer.seal(root: shard, appending: listNodes)
    }

    /// Waits for the writes and the hashing in progress.
    package func abandon() async {
        await verifier?.abandon()
        await writer.abandon()
    }

    // MARK: Parsing

    /// The position of the next section in the CARv1.
    private var offset: UInt64 { UInt64(writer.payloadEnd - ShardFormat.payloadOffset) }

    private func readHeader(of shard: CID, from piece: inout ByteBuffer) throws {
        var event: CARReader.Event?
        do {
            _ = try piece.readWithUnsafeReadableBytes { bytes -> Int in
                var rest = bytes
                event = try headerReader.next(from: &rest)
                return bytes.count - rest.count
            }
        } catch let error as CARError {
            throw ShardContentError.malformed(error)
        }
        guard case .header(let header) = event else { return }
        guard header.roots.count == 1 else { throw ShardContentError.wrongRoots(expected: shard) }
        guard header.roots[0] == shard else {
            throw ShardContentError.differs(expected: shard, found: header.roots[0])
        }
        phase = .sectionHead
    }

    private func readHead(from piece: inout ByteBuffer) throws -> ShardSectionHead? {
        let known = partial.count
        if framing == .stream, known == 0,
            piece.readableBytesView.first == ShardFraming.finalFrameTag
        {
            piece.moveReaderIndex(forwardBy: 1)
            phase = .finalFrame
            return nil
        }
        piece.withUnsafeReadableBytes {
            partial += UnsafeRawBufferPointer(
                rebasing: $0.prefix(ShardSectionHead.maximumByteCount))
        }
        let head = try partial.withUnsafeBytes { try ShardSectionHead.parse($0, offset: offset) }
        piece.moveReaderIndex(forwardBy: (head?.byteCount ?? partial.count) - known)
        if head != nil { partial.removeAll(keepingCapacity: true) }
        return head
    }

    private func fill(
        _ space: UnsafeMutableRawBufferPointer, of head: ShardSectionHead,
        from piece: inout ByteBuffer
    ) throws {
        let count = min(space.count, piece.readableBytes)
        piece.withUnsafeReadableBytes {
            space.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[..<count]))
        }
        piece.moveReaderIndex(forwardBy: count)
        let unfilled = UnsafeMutableRawBufferPointer(rebasing: space[count...])
        phase = unfilled.isEmpty ? .sectionHead : .block(head, unfilled: unfilled)
        if unfilled.isEmpty { try endSection() }
    }

    private func endSection() throws {
        guard let section = section.take() else { return }
        if section.cid.isCellChecksum, verifier != nil { try section.verify() }
        guard section.cid.isEnvelope else { return }
        let header = try section.envelope()
        try writer.declareEnvelope(of: header.block, blockByteCount: header.blockByteCount)
    }

    /// - Throws: Unless the input ended where its framing allows.
    private func announcedShard() throws(ShardContentError) -> CID {
        switch phase {
        case .finalFrame:
            do { return try CID(bytes: partial) } catch { throw .invalidFinalFrame }
        case .sectionHead where partial.isEmpty:
            guard let shard = framing.shard else { throw .invalidFinalFrame }
            return shard
        case .header: throw .truncated(offset: 0)
        case .sectionHead: throw .truncated(offset: offset)
        case .block(let head, _):
            throw .truncated(offset: offset - UInt64(head.byteCount + head.blockByteCount))
        }
    }

    // MARK: Writing

    private func beginSection(_ head: ShardSectionHead) async throws {
        let kind = try order.take(head.cid)
        try await reserve(ShardFormat.byteCount(of: head.cid, blockByteCount: head.blockByteCount))
        try await verifier?.prepareForSection(inNewSegment: !writer.segmentFits(head))
        let start = offset
        let (space, segment) = try await writer.allocateSection(head, isListNode: kind == .listNode)
        let section = BorrowedSection(
            cid: head.cid, block: UnsafeRawBufferPointer(space), offset: start)
        if !head.cid.isCellChecksum { verifier?.append(section, in: segment) }
        self.section = section
        if space.isEmpty { try endSection() } else { phase = .block(head, unfilled: space) }
    }

    /// Rejects growth beyond the reservation.
    private func reserve(_ byteCount: Int) async throws {
        let needed = writer.fileByteCount + byteCount
        if needed > writer.reservedByteCount, let reservation {
            writer.reservedByteCount = try await reservation(needed)
        }
        guard needed <= writer.reservedByteCount else {
            throw ShardContentError.largerThanReserved(byteCount: writer.reservedByteCount)
        }
    }
}
