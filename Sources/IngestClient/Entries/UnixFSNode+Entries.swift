import Importer
import Multiformats

extension UnixFSNode {
    /// What the first bytes of a dag-pb block show about a file or symlink. They show nothing if the
    /// block has links, which come first.
    static func describeLeaf(prefix: [UInt8]) -> (isSymlink: Bool, byteCount: Int)? {
        let (dataTag, typeTag, contentTag): (UInt8, UInt8, UInt8) = (0x0a, 0x08, 0x12)
        // Bytes that cannot be parsed show nothing either.
        return try? prefix.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            guard try cursor.byte() == dataTag, try cursor.number() > 0,
                try cursor.byte() == typeTag, let type = NodeType(rawValue: try cursor.number()),
                [.file, .raw, .symlink].contains(type)
            else { return nil }
            let hasContent = try !cursor.isAtEnd && cursor.byte() == contentTag
            return (type == .symlink, try hasContent ? Int(clamping: cursor.number()) : 0)
        }
    }

    /// Whether a link's size is that of a block with this much content and nothing else, as
    /// `LeafReconstruction` builds it.
    static func isPlainLeaf(_ cid: CID, tsize: UInt64, byteCount: Int) -> Bool {
        guard cid.codec == .dagPB else { return true }
        guard byteCount <= CARReader.maximumBlockByteCount else { return false }
        func fieldByteCount(_ number: Int) -> Int {
            1 + max(1, (number.bitWidth - number.leadingZeroBitCount + 6) / 7)
        }
        let content = byteCount == 0 ? 0 : fieldByteCount(byteCount) + byteCount
        let message = 2 + content + fieldByteCount(byteCount)
        return tsize == fieldByteCount(message) + message
    }

    /// The name of the entry behind a link; `nil` for a part of a file or of a HAMT directory.
    package func entryName(of link: DagPBLink) -> [UInt8]? {
        guard type == .hamtShard else { return isDirectory ? link.name : nil }
        let name = link.name.dropFirst(slotDigitCount)
        return name.isEmpty ? nil : Array(name)
    }

    /// The length of the hexadecimal slot number that starts each link name of a HAMT node.
    var slotDigitCount: Int { (fanout.trailingZeroBitCount + 3) / 4 }
}
