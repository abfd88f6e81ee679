import Importer
import Multiformats

extension TreeReader {
    package func target(ofSymlink cid: CID) async throws -> [UInt8] {
        try await block(cid).withUnsafeBytes {
            Array($0[try UnixFSNode(cid: cid, block: $0).payload])
        }
    }
}
