import Multiformats
import NIOCore
import ShardPlanner
import ShardStorage

/// Reads a block whose rows are corrupt in different fragments.
extension ShardReader {
    /// Decodes each row of a range without the fragments whose cell fails its checksum.
    ///
    /// - Returns: Unverified bytes; `nil` if no other choice of fragments for each row can help.
    func fetchByRows(_ wanted: ShardRange, at placement: Placement) async throws -> Fetched? {
        var placement = placement
        placement.conditions.excluded = []
        guard let sources = placement.shards[wanted.shard],
            case .fragments(let layout, _)? = placement.routes[wanted.shard]
        else { return nil }
        let fragments = sources.files.filter {
            sources.byteCount(of: $0) == layout.fileByteCount
                && !placement.conditions.unreachable.contains($0.peer)
        }
        let rows = Set(layout.pieces(of: wanted.range).map(\.row)).sorted()
        guard rows.count > 1, fragments.count > layout.dataCount else { return nil }
        var joined = ByteBuffer()
        for row in rows {
            let range = wanted.range.clamped(to: layout.shardRange(row: row))
            let corrupt = try await corruptFiles(
                among: fragments, in: layout.sectionRange(row: row), at: placement)
            // With too few intact cells, the range may still avoid the corrupt bytes.
            placement.conditions.excluded =
                fragments.count - corrupt.count >= layout.dataCount ? corrupt : []
            let outcome = try await fetch(
                [ShardRange(shard: wanted.shard, range: range)], at: placement)
            guard case .success(let part) = outcome[0] else { return nil }
            joined.writeImmutableBuffer(part.bytes)
        }
        return Fetched(bytes: joined, files: fragments, cached: nil)
    }

    private func corruptFiles(
        among fragments: [StoredFile], in section: Range<Int>, at placement: Placement
    ) async throws -> Set<StoredFile> {
        let outcomes = try await read(
            fragments.map { FileRange(file: $0, range: section) }, at: placement)
        return try await environment.storage.hashers.run {
            Set(zip(fragments, outcomes).filter { !Self.isIntactSection($1) }.map(\.0))
        }
    }

    private static func isIntactSection(_ outcome: FileRangeReader.Outcome) -> Bool {
        guard case .read(let section, _) = outcome else { return false }
        return section.withUnsafeReadableBytes { bytes in
            // A head that is malformed, or names an unknown hash function, is corrupt.
            guard let head = try? ShardSectionHead.parse(bytes, offset: 0) else { return false }
            let cell = UnsafeRawBufferPointer(rebasing: bytes[head.byteCount...])
            return (try? BlockVerifier().verifySection(head.cid, cell)) == true
        }
    }
}
