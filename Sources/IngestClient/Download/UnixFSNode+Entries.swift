import Importer
import Multiformats

extension UnixFSNode {
    /// Covers the tag and length of the dag-pb Data field, and the UnixFS type that starts it.
    static let typePrefixByteCount = 16

    /// Whether the first bytes of a dag-pb block show that it is not a directory. They cannot if
    /// the block has links, which come first.
    static func isFileOrSymlink(prefix: [UInt8]) -> Bool {
        let (dataTag, typeTag): (UInt8, UInt8) = (0x0a, 0x08)
        let message = prefix.dropFirst().drop { $0 >= 0x80 }.dropFirst()
        guard prefix.first == dataTag, message.first == typeTag,
            let number = message.dropFirst().first, let type = NodeType(rawValue: UInt64(number))
        else { return false }
        return type == .file || type == .raw || type == .symlink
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
