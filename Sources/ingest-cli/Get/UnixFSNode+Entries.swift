import Importer
import Multiformats

extension UnixFSNode {
    /// The name of the entry behind a link; `nil` for a part of a file or of a HAMT directory.
    func entryName(of link: DagPBLink) -> [UInt8]? {
        guard type == .hamtShard else { return isDirectory ? link.name : nil }
        let name = link.name.dropFirst(slotDigitCount)
        return name.isEmpty ? nil : Array(name)
    }

    /// The length of the hexadecimal slot number that starts each link name of a HAMT node.
    var slotDigitCount: Int { (fanout.trailingZeroBitCount + 3) / 4 }
}
