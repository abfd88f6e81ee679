import FileImport
import Importer
import Multiformats
import PosixIO

/// Downloads the content of one file, or compares it with a copy on disk.
struct FileRestorer {
    let source: any BlockSupply
    let meter: ProgressMeter

    /// Passes on the bytes of a file as they arrive.
    func stream(
        _ item: UnixFSItem, from offset: Int = 0, _ write: (UnsafeRawBufferPointer) throws -> Void
    ) async throws {
        var walk = try FileWalk(root: item.cid, range: offset..<Int.max)
        // A dag-pb leaf is asked for before it is announced, so its block is here already.
        var held = (cid: item.cid, block: item.block)
        while true {
            switch try walk.next() {
            case .needBlock(let wanted):
                if wanted != held.cid {
                    let block = try await source.block(wanted)
                    held = (wanted, block)
                }
                try held.block.withUnsafeBytes { try walk.supply($0, for: wanted) }
            case .leaf(let leaf):
                if leaf.cid != held.cid {
                    let block = try await source.block(leaf.cid)
                    held = (leaf.cid, block)
                }
                try held.block.withUnsafeBytes { bytes in
                    let wanted = try leaf.wantedRange(in: bytes)
                    try write(UnsafeRawBufferPointer(rebasing: bytes[wanted]))
                    meter.add(wanted.count)
                }
            case .inlineData(let bytes):
                try bytes.withUnsafeBytes { try write($0) }
                meter.add(bytes.count)
            case .done:
                return
            }
        }
    }

    /// - Parameter isContinued: The file's verified prefix is kept.
    func fill(_ file: FileDescriptor, with item: UnixFSItem, isContinued: Bool) async throws {
        var offset = 0
        if isContinued {
            let copy = LocalCopy(file, try file.loadStatus(), source: source, meter: meter)
            offset = try await copy.intactByteCount(item.node, item.block)
            try file.truncate(to: offset)
        }
        var writer = SparseWriter(file, byteCount: offset)
        try await stream(item, from: offset) { try writer.append($0) }
    }

    /// Loads an entry that is on disk. Its first block is rebuilt from that copy if possible.
    func load(
        _ entry: DirectoryEntry, from status: FileStatus, in parent: Directory
    ) async throws -> UnixFSItem {
        if status.kind == .file,
            let block = try openCopy(entry.name, status, in: parent).soleBlock(entry.cid)
        {
            return try UnixFSItem(entry.cid, block)
        }
        return try UnixFSItem(entry.cid, await source.probe(entry.cid))
    }

    /// Whether an entry on disk is a file or symlink with the content of `item`.
    func isEqual(
        _ item: UnixFSItem, to name: [UInt8], _ status: FileStatus, in parent: Directory
    ) async throws -> Bool {
        let node = item.node
        if node.type == .symlink, status.kind == .symbolicLink {
            return try parent.loadLinkTarget(name) == item.symlinkTarget()
        }
        guard node.isFile, status.kind == .file, status.byteCount == node.fileByteCount else {
            return false
        }
        let copy = try openCopy(name, status, in: parent)
        return try await copy.intactByteCount(node, item.block) == node.fileByteCount
    }

    private func openCopy(_ name: [UInt8], _ status: FileStatus, in parent: Directory) throws
        -> LocalCopy
    {
        LocalCopy(try parent.openToVerify(name, status), status, source: source, meter: meter)
    }
}
