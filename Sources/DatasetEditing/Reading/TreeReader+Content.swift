import Importer
import Multiformats

extension TreeReader {
    /// A file with a mode or a time can have one more level than the same file without.
    private static let wrapperLimit = 2

    /// Whether two files differ at most in their mode and modification time.
    ///
    /// Equal bytes that were chunked differently count as different.
    ///
    /// - Parameter other: Reads `old`.
    package func isSameContent(_ new: TreeEntry, as old: TreeEntry, in other: TreeReader)
        async throws -> Bool
    {
        guard !new.isDirectory, new.kind == old.kind else { return false }
        if new.cid == old.cid { return true }
        guard new.fileByteCount == old.fileByteCount,
            [new, old].contains(where: { $0.cid.codec == .dagPB }),
            let own = try await body(of: new.cid), let earlier = try await other.body(of: old.cid)
        else { return false }
        return own == earlier
    }

    private struct FileBody: Equatable {
        let bytes: ArraySlice<UInt8>
        let links: [CID]
    }

    private func body(of file: CID) async throws -> FileBody? {
        var cid = file
        for _ in 0...Self.wrapperLimit {
            let block = try await block(cid)
            // A block that is not UnixFS has no metadata to differ in.
            guard let node = try? block.withUnsafeBytes({ try UnixFSNode(cid: cid, block: $0) })
            else { return nil }
            guard node.links.count == 1, node.payload.isEmpty else {
                return FileBody(bytes: block[node.payload], links: node.links.map(\.cid))
            }
            cid = node.links[0].cid
        }
        return nil
    }
}
