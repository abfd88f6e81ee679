import NIOCore

/// Observes a shard file while it is written. Only the writer's task calls it.
package protocol ShardTap: AnyObject {
    /// Receives the next bytes of the file, usually in the writer's own segment, which never changes
    /// again. Any slice keeps the whole segment in memory. The first
    /// `ShardFormat.firstSectionOffset` bytes of the file may be placeholders for the header.
    func append(_ segment: ByteBuffer) async throws

    /// Announces the file offset of the closing list nodes, before any of their bytes are appended.
    func endBlocks(at offset: Int)

    /// Receives the real header after the last byte.
    func finish(header: [UInt8]) async throws

    /// The writer was abandoned.
    func cancel()
}
