import DatasetEditing
import Multiformats

extension FuzzTarget {
    /// A node of a draft's run has valid paths, in the order that a batch gives them.
    static func runNode(_ bytes: [UInt8]) {
        let cid = CID.identity(codec: .dagCBOR, data: .init(start: nil, count: 0))
        guard let node = try? RunNode(cid, block: bytes) else { return }
        precondition(ChangeBatch(node.changes).changes == node.changes)
        for change in node.changes {
            precondition((try? EditPath(components: change.path.components)) == change.path)
        }
    }

    /// The header of a stream of attributes survives encoding. The other frames are run nodes.
    static func attributeHeader(_ bytes: [UInt8]) {
        guard let header = AttributeHeader(decoding: bytes) else { return }
        precondition(AttributeHeader(decoding: header.encoded) == header)
    }
}
