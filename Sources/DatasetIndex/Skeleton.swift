import Multiformats

/// Selects the blocks that an index keeps a copy of.
package enum Skeleton {
    /// The number of leading bytes that `includes` examines.
    package static let headByteCount = 16

    /// UnixFS types: directory, metadata, symlink and HAMT shard.
    private static let structuralTypes: [UInt8] = [1, 3, 4, 5]

    /// Whether a block is a dag-pb node with links, an empty directory or a symlink.
    ///
    /// dag-cbor is excluded: such datasets keep their payload in linked nodes, so the skeleton
    /// would be a second copy of the data.
    ///
    /// - Parameter head: The start of the block, at least through its UnixFS type.
    package static func includes(
        _ cid: CID, head: UnsafeRawBufferPointer, byteCount: Int
    ) -> Bool {
        guard cid.codec == .dagPB else { return false }
        var position = 1
        // Anything but a single well-formed Data field may contain links.
        guard head.first == 0x0a, let length = try? Varint.decode(head, at: &position),
            length == UInt64(clamping: byteCount - position)
        else { return true }
        return position + 2 <= head.count && head[position] == 0x08
            && structuralTypes.contains(head[position + 1])
    }
}
