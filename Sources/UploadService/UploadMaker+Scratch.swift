import PosixIO
import ShardPlanner

extension UploadMaker {
    /// The most scratch space that the last upload of a group takes for each block (RFC 0043).
    /// A first version takes half of it.
    private static let scratchByteCountPerBlock = 320

    /// Set if this server's data directory could not hold the commit of so many blocks.
    ///
    /// Duplicate blocks need less, and space can be freed until then, so this refuses nothing.
    ///
    /// - Parameter id: An upload with a journal on this server.
    package func scratchWarning(for id: UploadID, blockCount: Int) async throws -> String? {
        let needed = min(blockCount, 1 << 50) * Self.scratchByteCountPerBlock
        let journal = peer.storage.journals.path(of: id)
        let free = try await peer.storage.workers.run {
            try FileSystem.loadSpace(journal).freeByteCount
        }
        guard needed > free else { return nil }
        return "the end of this upload can need up to \(ByteCountText.text(needed)) in the "
            + "server's data directory, which has \(ByteCountText.text(free)) free; free some "
            + "space before then, or use larger blocks (--chunker size-1048576)"
    }
}
