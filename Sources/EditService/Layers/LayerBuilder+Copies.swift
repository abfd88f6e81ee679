import ClusterCore
import DatasetIndex
import Multiformats
import Pinset
import ShardPlanner
import ShardReading

/// Stores blocks that a new version's base has too, without weakening the files that have them.
///
/// A holder can fail while the new shard is written. The index therefore chooses between the two
/// copies only once that shard is sealed (RFC 0049).
extension LayerBuilder {
    /// A block with a stored and a new copy.
    struct Duplicate {
        let original: IndexedBlock
        let extent: BlockExtent
        /// `nil` for a leaf.
        let bytes: [UInt8]?
    }

    /// Like `append`, for a block that the layer's sources may have.
    ///
    /// - Parameter source: From `heldReader`.
    package func append(_ cid: CID, _ bytes: [UInt8], replacingCopyIn source: DatasetReader)
        async throws
    {
        guard !cid.isIdentity, let original = try await storedCopy(of: cid, in: source) else {
            return try await append(cid, bytes)
        }
        if try isNew(cid) { try await store(bytes, asCopyOf: original) }
    }

    func store(_ bytes: [UInt8], asCopyOf original: IndexedBlock) async throws {
        let cid = original.location.cid
        // Without a base, the copy belongs to a new file, or to a merge that the state guards.
        guard writer.plan.options.base != nil else { return try await store(cid, bytes) }
        let node = original.isLeaf ? nil : bytes
        try await writer.append(cid, bytes) { [weak self] extent, _ in
            self?.borrowing.duplicates.append(
                Duplicate(original: original, extent: extent, bytes: node))
        }
    }

    /// Seals the new shards, and indexes the new copy of each duplicate unless it ranks lower.
    func chooseCopies() async throws {
        let duplicates = exchange(&borrowing.duplicates, with: [])
        guard !duplicates.isEmpty else { return }
        let written = try await writer.seal()
        let candidates = Set(written + duplicates.map(\.original.location.shard))
        let ranks = try await peer.driver.read(.applied) { [id] in
            $0.copyRanks(of: candidates, inLayers: [id])
        }
        for duplicate in duplicates {
            let (location, extent) = (duplicate.original.location, duplicate.extent)
            (duplicate.bytes ?? []).withUnsafeBytes { buffer in
                let bytes = duplicate.bytes == nil ? nil : buffer
                guard let old = ranks[location.shard], let new = ranks[written[extent.shard]],
                    new < old, !written.contains(location.shard)
                else { return record(location.cid, in: .new(extent.shard), at: extent, bytes) }
                borrowing.unlistedByteCount += location.byteCount
                borrow(location.cid, at: duplicate.original, bytes: bytes)
            }
        }
    }

    private func storedCopy(of cid: CID, in source: DatasetReader) async throws -> IndexedBlock? {
        do {
            return try await source.locate([cid])[0]
        } catch  where error.isDamage {
            // A copy that no index finds protects nothing.
            return nil
        }
    }
}
