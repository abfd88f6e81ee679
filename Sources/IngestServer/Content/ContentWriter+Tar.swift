import Importer
import IngestAPI
import Multiformats
import NIOCore
import ShardReading

extension ContentWriter {
    /// Writes a file or directory tree as a tar archive with one top-level entry.
    ///
    /// - Parameter mtime: For entries that have none.
    package func writeTar(_ content: Content, named name: [UInt8], mtime: UnixFSTime) async throws {
        var isInsideFile = false
        do {
            try await writeTarEntry(
                content.cid, block: content.block, at: TreePath([name]), mtime: mtime,
                from: content.blocks(.all), isInsideFile: &isInsideFile)
        } catch {
            // A short file is an error for every reader. The first error is the one to report.
            if !isInsideFile { try? await self.write(TarHeader.truncationMarker) }
            throw error
        }
        try await write(TarHeader.endOfArchive)
    }

    /// - Parameter given: `nil` to take the entry's block from the stream.
    private func writeTarEntry(
        _ cid: CID, block given: ByteBuffer?, at path: TreePath, mtime: UnixFSTime,
        from blocks: BlockStream, isInsideFile: inout Bool
    ) async throws {
        var block: ByteBuffer
        if let given { block = given } else { block = try await blocks.take(cid) }
        let node = try UnixFSNode(requested: cid, block: block)
        func header(_ kind: TarHeader.Kind) -> [UInt8] {
            TarHeader(path: path.bytes, kind: kind, mode: node.mode, mtime: node.mtime ?? mtime)
                .encoded
        }
        if node.isFile {
            // The block must not keep its batch in memory while the client is stalled.
            block = ByteBuffer()
            try await write(header(.file(byteCount: node.fileByteCount)))
            isInsideFile = node.fileByteCount > 0
            try await writeFile(cid, block: given, from: blocks)
            isInsideFile = false
            return try await write(TarHeader.padding(after: node.fileByteCount))
        }
        if node.type == .symlink {
            let target = block.withUnsafeReadableBytes { Array($0[node.payload]) }
            return try await write(header(.symlink(target: target)))
        }
        // A symlink followed by a directory of the same name would redirect the extraction.
        guard Set(node.links.map(\.name)).count == node.links.count else {
            throw Problem(
                .badRequest, "directory \(cid) has duplicate names; request it with format=car")
        }
        try await write(header(.directory))
        try await blocks.forEachEntry(of: cid, block: block) { entry in
            guard entry.isPathComponent else {
                throw Problem(
                    .badRequest,
                    "directory \(cid) has a name that is unsafe to extract; request it with format=car"
                )
            }
            let child = try path.appending(entry, directoryByteCount: block.readableBytes)
            try await writeTarEntry(
                entry.cid, block: nil, at: child, mtime: mtime, from: blocks,
                isInsideFile: &isInsideFile)
        }
    }
}
