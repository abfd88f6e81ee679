import Multiformats
import NIOCore
import Pinset
import ShardStorage

/// Access to one given file, for callers that choose and verify their sources themselves.
extension ShardReader {
    /// Unverified bytes of a replica or fragment, even if it is marked as corrupt.
    ///
    /// - Throws: `BlockUnavailable` if the holder is unreachable, `BlockDamaged` if it cannot read
    ///   the file.
    package func bytes(_ range: Range<Int>, of file: CID, on holder: PeerID) async throws
        -> ByteBuffer
    {
        let (stored, member) = try await locate(file, on: holder)
        return try await bytes(range, of: stored, on: member)
    }

    /// The same for a file that the state does not list yet.
    package func bytes(_ range: Range<Int>, of copy: ShardCopyID, on holder: PeerID) async throws
        -> ByteBuffer
    {
        guard let member = try await environment.driver.read(.applied, { $0.peer(holder) }) else {
            throw BlockReadError.notFound(copy.shard)
        }
        return try await bytes(range, of: StoredFile(peer: holder, copy: copy), on: member)
    }

    private func bytes(_ range: Range<Int>, of stored: StoredFile, on member: PeerRecord)
        async throws -> ByteBuffer
    {
        let (file, holder) = (stored.copy.shard, stored.peer)
        switch try await files.read(
            [FileRange(file: stored, range: range)], from: [holder: member])[0]
        {
        case .read(let bytes, _): return bytes
        case .unreadable:
            throw BlockDamaged(block: file, peers: [holder], owners: DiskOwners([member]))
        case .unreachable:
            throw BlockUnavailable(block: file, unreachable: [holder], owners: DiskOwners([member]))
        }
    }

    /// Makes the holder check a file that yielded wrong bytes.
    package func suspect(_ file: CID, on holder: PeerID) async {
        // A file that has been dropped needs no check.
        guard let (stored, member) = try? await locate(file, on: holder) else { return }
        await files.requestInspection(of: stored, on: member)
    }

    private func locate(_ file: CID, on holder: PeerID) async throws -> (StoredFile, PeerRecord) {
        try await environment.driver.read(.applied) { state in
            guard let copy = state.shard(file)?.copy(on: holder), let member = state.peer(holder)
            else {
                throw BlockReadError.notFound(file)
            }
            return (
                StoredFile(
                    peer: holder, copy: ShardCopyID(shard: file, generation: copy.generation)),
                member
            )
        }
    }
}
