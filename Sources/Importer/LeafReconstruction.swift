import Multiformats

/// Rebuilds a leaf block from file bytes, so that a local copy can be verified without the block.
package enum LeafReconstruction {
    /// Tries the leaf encodings of the importer.
    ///
    /// - Parameter metadata: The mode and time that a single-block file may have stored.
    /// - Returns: The block of `cid`; `nil` if `content` differs or the encoding is another one.
    package static func block(
        _ cid: CID, content: [UInt8], metadata: EntryMetadata, verifier: BlockVerifier
    ) throws -> [UInt8]? {
        guard cid.codec == .dagPB else {
            return try content.withUnsafeBytes { try verifier.verify(cid, $0) } ? content : nil
        }
        var forms: [(UnixFSEncoding.NodeType, EntryMetadata)] = [(.file, EntryMetadata())]
        if metadata.isEmpty {
            forms.append((.raw, metadata))
        } else {
            forms.append((.file, metadata))
            forms.append((.file, EntryMetadata(mode: metadata.mode)))
            forms.append((.file, EntryMetadata(mtime: metadata.mtime)))
        }
        for (type, stored) in forms {
            let message = content.withUnsafeBytes {
                UnixFSEncoding.leafMessage(type, payload: $0, metadata: stored)
            }
            let block = UnixFSEncoding.block(links: [], message: message)
            if try block.withUnsafeBytes({ try verifier.verify(cid, $0) }) { return block }
        }
        return nil
    }
}
