import Glibc
import Importer
import Multiformats
import PosixIO

/// Verifies a file on disk against a DAG, by the boundaries of its blocks. Only the inner nodes, and
/// leaves of an unknown encoding, are downloaded.
struct LocalCopy: Sendable {
    private struct Difference: Error {}

    let file: FileDescriptor
    let status: FileStatus
    private let streams: Streams

    init(_ file: FileDescriptor, _ streams: Streams) throws {
        self.file = file
        self.streams = streams
        status = try file.loadStatus()
        // It may have been replaced since its kind was examined.
        guard status.kind == .file else { throw IOError("read", file.path, .system(EINVAL)) }
    }

    /// The first block of a link, if it is a single-block file with this content.
    func soleBlock(_ link: DirectoryEntry) async throws -> UnixFSItem? {
        guard status.byteCount <= CARReader.maximumBlockByteCount else { return nil }
        guard link.cid.codec == .dagPB else {
            let whole = FileRange.Link(
                cid: link.cid, tsize: link.tsize, bytes: 0..<status.byteCount)
            return try await leaves([whole])[0].map { try UnixFSItem(link.cid, $0) }
        }
        let time = UnixFSTime(
            seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds)
        let metadata = EntryMetadata(mode: status.permissions, mtime: time)
        return try await streams.onDisk {
            guard let content = try read(0..<status.byteCount) else { return nil }
            return try LeafReconstruction.block(
                link.cid, content: content, metadata: metadata,
                verifier: BlockVerifier()
            ).map { try UnixFSItem(link.cid, $0) }
        }
    }

    func hasContent(of item: UnixFSItem, _ held: HeldBlocks? = nil) async throws -> Bool {
        guard item.node.isFile, item.node.fileByteCount == status.byteCount else { return false }
        do {
            try await streams.forEachRange(of: FileRange(item), held) { range in
                let found = try await pieces(of: range, held).filter(\.isLocal)
                guard found.reduce(0, { $0 + $1.bytes.count }) == range.bytes.count else {
                    throw Difference()
                }
            }
            return true
        } catch is Difference {
            return false
        }
    }

    /// Whether the file system knows that nothing was ever written there.
    func isHole(_ bytes: Range<Int>) -> Bool {
        let seekData: Int32 = 3
        let next = lseek(file.number, bytes.lowerBound, seekData)
        return next < 0 ? errno == ENXIO : next >= bytes.upperBound
    }

    /// The parts of a range that the file has, or that the nodes contain, in order.
    func pieces(of range: FileRange, _ held: HeldBlocks?) async throws -> [FilePiece] {
        var pieces: [FilePiece] = []
        if let own = range.ownContent {
            let local = try await streams.onDisk { try read(own.offset..<own.end) }
            pieces.append(
                FilePiece(offset: own.offset, bytes: own.bytes, isLocal: local?[...] == own.bytes))
        }
        for (link, content) in zip(range.links, try await leaves(range.links)) {
            if let content {
                pieces.append(
                    FilePiece(offset: link.bytes.lowerBound, bytes: content[...], isLocal: true))
            } else if link.bytes.lowerBound < status.byteCount,
                !UnixFSNode.isPlainLeaf(link.cid, tsize: link.tsize, byteCount: link.bytes.count)
            {
                let child = try range.child(link, block: await streams.block(link.cid, held))
                pieces += try await self.pieces(of: child, held)
            }
        }
        return pieces
    }

    /// For each link, the file's bytes if they make up its block.
    private func leaves(_ links: [FileRange.Link]) async throws -> [[UInt8]?] {
        try Task.checkCancellation()
        var contents = try await streams.onDisk {
            try links.map { link -> [UInt8]? in
                guard let content = try read(link.bytes) else { return nil }
                guard link.cid.codec == .dagPB else { return content }
                let block = try LeafReconstruction.block(
                    link.cid, content: content, metadata: .none, verifier: BlockVerifier())
                return block == nil ? nil : content
            }
        }
        let raw = links.indices.filter { links[$0].cid.codec != .dagPB && contents[$0] != nil }
        let blocks = raw.map { BatchVerifier.Block(cid: links[$0].cid, bytes: contents[$0] ?? []) }
        for (index, isIntact) in zip(raw, try await streams.verifier.verdicts(for: blocks))
        where !isIntact {
            contents[index] = nil
        }
        return contents
    }

    /// `nil` if these bytes cannot be a block of this file.
    private func read(_ bytes: Range<Int>) throws -> [UInt8]? {
        guard bytes.count <= CARReader.maximumBlockByteCount, bytes.upperBound <= status.byteCount
        else { return nil }
        do {
            return try file.readAll(count: bytes.count, at: bytes.lowerBound)
        } catch {
            // A file that was shortened since it was opened differs.
            guard case .endOfFile = error.cause else { throw error }
            return nil
        }
    }
}

extension Streams {
    func openCopy(_ name: [UInt8], _ status: FileStatus, in parent: Directory) async throws
        -> LocalCopy
    {
        try await onDisk {
            let file = try parent.openToVerify(name, status)
            // Another program may have written it only to the page cache.
            try self.copySync.add(file, in: parent)
            return try LocalCopy(file, self)
        }
    }

    /// Whether an entry on disk is a file or symlink with the content of `item`.
    func isEqual(
        _ item: UnixFSItem, to name: [UInt8], _ status: FileStatus, in parent: Directory,
        _ held: HeldBlocks? = nil
    ) async throws -> Bool {
        if item.node.type == .symlink, status.kind == .symbolicLink {
            return try await onDisk { try parent.loadLinkTarget(name) } == item.symlinkTarget()
        }
        guard item.node.isFile, status.kind == .file, status.byteCount == item.node.fileByteCount
        else { return false }
        return try await openCopy(name, status, in: parent).hasContent(of: item, held)
    }
}
