import Importer
import Multiformats

extension FuzzTarget {
    /// An array of two copies of a valid block has its links twice.
    static func dagJSON(_ bytes: [UInt8]) {
        let cid = CID.identity(codec: .dagJSON, data: .init(start: nil, count: 0))
        func links(_ block: [UInt8]) -> [CID]? {
            block.withUnsafeBytes { try? DAGLinks.links(of: cid, $0) }
        }
        // A longer block may be at the nesting limit already.
        guard let once = links(bytes), bytes.count < 2048 else { return }
        let parts = [Array("[".utf8), bytes, Array(",".utf8), bytes, Array("]".utf8)]
        precondition(links(Array(parts.joined())) == once + once)
    }
}
