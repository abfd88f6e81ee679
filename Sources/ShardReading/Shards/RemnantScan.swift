import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Lists the readable blocks of a shard with gaps. After a gap, it searches for the next section
/// whose block matches its CID.
struct RemnantScan {
    private static let searchByteCount = 64 << 10
    /// A section's length is a varint of up to this many bytes.
    private static let lengthByteCount = 4

    private let shard: ShardDescription
    private let reader: ShardReader

    /// - Parameter reader: One with windows, because the reads are small and overlap.
    init(_ shard: ShardDescription, reader: ShardReader) {
        self.shard = shard
        self.reader = reader
    }

    /// - Parameter absent: The files of which nothing can be read.
    func run(without absent: Set<StoredFile>) async throws -> [ScannedBlock] {
        let placements = try await placements(without: absent)
        guard let preferred = placements.first else { return [] }
        var blocks: [ScannedBlock] = []
        var offset = FragmentLayout.headerByteCount
        while offset < shard.fileByteCount {
            try Task.checkCancellation()
            let searched = piece(from: offset, byteCount: Self.searchByteCount, preferred)
            let block = try await nextBlock(in: searched, placements)
            if let block { blocks.append(block) }
            offset = block?.location.range.upperBound ?? searched.upperBound
        }
        return blocks
    }

    /// One for each choice of corrupt files to avoid. The head of a section has no checksum that
    /// would make a read try other files.
    private func placements(without absent: Set<StoredFile>) async throws -> [ShardReader.Placement]
    {
        var placement = try await reader.placement(of: [shard.cid])
        guard let corrupt = placement.shards[shard.cid]?.corruptFiles else { return [] }
        var found: [ShardReader.Placement] = []
        var search = SuspectSearch()
        while let excluded = search.next() {
            placement.conditions.excluded = excluded.union(absent)
            guard let route = placement.routes[shard.cid] else { continue }
            found.append(placement)
            search.suspect(corrupt.intersection(route.files))
        }
        return found
    }

    private func nextBlock(in range: Range<Int>, _ placements: [ShardReader.Placement]) async throws
        -> ScannedBlock?
    {
        for placement in placements {
            if let block = try await intactBlock(at: range.lowerBound, placement) { return block }
        }
        var found: [ScannedBlock] = []
        for placement in placements {
            if let block = try await firstBlock(in: range, placement) { found.append(block) }
        }
        return found.min { $0.location.offset < $1.location.offset }
    }

    private func firstBlock(in range: Range<Int>, _ placement: ShardReader.Placement) async throws
        -> ScannedBlock?
    {
        guard let bytes = try await fetch(range, placement) else { return nil }
        for position in bytes.withUnsafeReadableBytes(Self.possibleCIDs) {
            // A shorter length would be the tail of the real one, and fail only after a read.
            for count in (1...Self.lengthByteCount).reversed() {
                let start = range.lowerBound + position - count
                if let block = try await intactBlock(at: start, placement) { return block }
            }
        }
        return nil
    }

    /// The positions at which a CID of version 0 or 1 can begin.
    private static func possibleCIDs(in bytes: UnsafeRawBufferPointer) -> [Int] {
        bytes.indices.filter { index in
            switch bytes[index] {
            case 0x01: index + 1 == bytes.count || bytes[index + 1] >= 0x50
            case 0x12: index + 1 == bytes.count || bytes[index + 1] == 0x20
            default: false
            }
        }
    }

    private func intactBlock(at offset: Int, _ placement: ShardReader.Placement) async throws
        -> ScannedBlock?
    {
        let end = min(offset + ScannedBlock.headByteCount, shard.fileByteCount)
        var head = try await fetch(offset..<end, placement)
        // A small block can end just before a missing cell.
        if head == nil {
            head = try await fetch(
                piece(from: offset, byteCount: end - offset, placement), placement)
        }
        guard
            let block = head?.withUnsafeReadableBytes({
                ScannedBlock(head: $0, at: offset, in: shard)
            }), block.isVerifiable,
            case .success = try await reader.outcomes(of: [block.location])[0]
        else { return nil }
        return block
    }

    /// A range within one cell, which is readable or not as a whole.
    private func piece(from offset: Int, byteCount: Int, _ placement: ShardReader.Placement)
        -> Range<Int>
    {
        let range = offset..<min(offset + byteCount, shard.fileByteCount)
        guard case .fragments(let layout, _)? = placement.routes[shard.cid],
            let first = layout.pieces(of: range).first
        else { return range }
        return offset..<offset + first.fileRange.count
    }

    private func fetch(_ range: Range<Int>, _ placement: ShardReader.Placement) async throws
        -> ByteBuffer?
    {
        let outcome = try await reader.fetch(
            [ShardRange(shard: shard.cid, range: range)], at: placement)
        guard case .success(let fetched) = outcome[0] else { return nil }
        return fetched.bytes
    }
}

extension ScannedBlock {
    /// Whether a hash can show that these bytes are a block, and not data that looks like one.
    fileprivate var isVerifiable: Bool {
        let cid = location.cid
        guard !cid.isIdentity, location.byteCount <= LocatedBlock.byteCountLimit(of: cid),
            cid.withDigest({ $0.count }) >= 20
        else { return false }
        // The verifier throws for a hash function that it does not know.
        return (try? [UInt8]().withUnsafeBytes { try BlockVerifier().verify(cid, $0) }) != nil
    }
}
