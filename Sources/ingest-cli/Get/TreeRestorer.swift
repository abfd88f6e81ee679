import Glibc
import Importer
import IngestClient
import Multiformats
import PosixIO

/// Writes UnixFS content to disk while its blocks arrive.
///
/// Nothing leaves the directory it is given: names are single components, everything is reached
/// from open directories, and symlinks are made but never followed.
final class TreeRestorer {
    private struct Frame {
        let cid: CID
        let path: [[UInt8]]
        /// Part of a `PartialOutput`.
        let directory: Directory
        /// Whether `directory` may hold entries of an earlier run.
        let isContinued: Bool
        /// The existing directory that receives the entries when the download is complete.
        let target: Directory?
        var walk: DirectoryWalk
        let metadata: EntryMetadata
    }

    private let source: any BlockSupply
    private let resumes: Bool
    private let onUnreadable: ((UnreadablePath) throws -> Void)?
    private var frames: [Frame] = []
    /// One for each mount that the destination spans.
    private var outputs: [PartialOutput] = []
    private(set) var fileCount = 0
    private(set) var byteCount = 0

    /// - Parameters:
    ///   - resumes: Keeps partial output, continues it, and accepts existing files that are equal.
    ///   - onUnreadable: If set, entries with unreadable blocks are reported and omitted.
    init(
        _ source: any BlockSupply, resumes: Bool = false,
        onUnreadable: ((UnreadablePath) throws -> Void)? = nil
    ) {
        self.source = source
        self.resumes = resumes
        self.onUnreadable = onUnreadable
    }

    /// Writes what `cid` names into `parent` under `name`, which must be free.
    ///
    /// - Parameter block: The first block.
    func restore(
        _ cid: CID, _ block: [UInt8], as name: [UInt8], in parent: Directory
    ) async throws {
        let node = try Self.node(cid, block)
        if let status = try parent.loadStatus(name) {
            return try await acceptExisting(node, block, name, status, in: parent)
        }
        guard node.isFile || node.isDirectory else {
            return try makeSymlink(cid, node, block, name, in: parent)
        }
        try await publishing {
            let output = try addOutput(cid, as: name, in: parent, isDirectory: node.isDirectory)
            guard node.isDirectory else {
                if !output.isContinued, !node.links.isEmpty { try await source.expectSubtree(cid) }
                return try await fillFile(output.file, cid, node, block, output.isContinued)
            }
            try await enter(
                cid, block, [], parent.openDirectory(output.name), isContinued: output.isContinued,
                metadata: EntryMetadata(mode: node.mode, mtime: node.mtime))
        }
    }

    /// Writes the entries of a directory into one that exists.
    func restoreEntries(_ cid: CID, _ block: [UInt8], into directory: Directory) async throws {
        try await publishing { try await enterMount(cid, block, [], target: directory) }
    }

    private func publishing(_ start: () async throws -> Void) async throws {
        defer { (frames, outputs) = ([], []) }
        do {
            try await start()
            while !frames.isEmpty { try await step() }
            for output in outputs { try output.publish() }
        } catch {
            for output in outputs { output.abandon() }
            throw error
        }
    }

    private func addOutput(
        _ cid: CID, as name: [UInt8]?, in parent: Directory, isDirectory: Bool
    ) throws -> PartialOutput {
        let output = try PartialOutput(
            of: "\(cid.asV1)", as: name, in: parent, isDirectory: isDirectory, resumes: resumes)
        outputs.append(output)
        return output
    }

    // MARK: Directories

    private func enterMount(
        _ cid: CID, _ block: [UInt8], _ path: [[UInt8]], target: Directory
    ) async throws {
        let output = try addOutput(cid, as: nil, in: target, isDirectory: true)
        try await enter(
            cid, block, path, target.openDirectory(output.name), isContinued: output.isContinued,
            target: target)
    }

    private func enter(
        _ cid: CID, _ block: [UInt8], _ path: [[UInt8]], _ directory: Directory, isContinued: Bool,
        target: Directory? = nil, metadata: EntryMetadata = .none
    ) async throws {
        if !isContinued, target == nil { try await source.expectSubtree(cid) }
        frames.append(
            Frame(
                cid: cid, path: path, directory: directory, isContinued: isContinued,
                target: target, walk: try Self.walk(cid, block), metadata: metadata))
    }

    private func step() async throws {
        try Task.checkCancellation()
        let last = frames.count - 1
        let next = try frames[last].walk.next()
        let frame = frames[last]
        switch next {
        case .needBlock(let cid):
            do {
                let isFresh = !frame.isContinued && frame.target == nil
                let block = try await isFresh ? source.block(cid) : source.probe(cid)
                try block.withUnsafeBytes { try frames[last].walk.supply($0, for: cid) }
            } catch {
                try omit(frame.path, after: error)
                frames[last].walk.skipBlock()
            }
        case .entry(let entry):
            guard PathSafety.isComponent(entry.name) else {
                throw VerificationError.badEntryName(directory: frame.cid, name: entry.name)
            }
            do {
                try await add(entry, to: frame)
            } catch {
                try omit(frame.path + [entry.name], after: error)
                try frame.directory.removeTree(entry.name)
            }
        case .done:
            frames.removeLast()
            try frame.directory.file.apply(mode: frame.metadata.mode, mtime: frame.metadata.mtime)
        }
    }

    /// - Throws: `error`, unless it concerns one block and the download continues without it.
    private func omit(_ path: [[UInt8]], after error: any Error) throws {
        guard let onUnreadable, let fault = BlockFault(error) else { throw error }
        try onUnreadable(UnreadablePath(path, fault))
    }

    private func add(_ entry: DirectoryEntry, to frame: Frame) async throws {
        let (cid, name, parent) = (entry.cid, entry.name, frame.directory)
        let existing = try frame.target?.loadStatus(name)
        var staged = try frame.isContinued ? parent.loadStatus(name) : nil
        if let staged { try parent.makeWritable(name, staged) }
        let block =
            if resumes, let existing, let target = frame.target {
                try await firstBlock(of: entry, existing, in: target)
            } else if let staged {
                try await firstBlock(of: entry, staged, in: parent)
            } else {
                try await source.block(cid)
            }
        let node = try Self.node(cid, block)
        if let kind = staged?.kind,
            node.isDirectory ? kind != .directory : kind != .file || !node.isFile || existing != nil
        {
            try parent.removeTree(name)
            staged = nil
        }
        if node.isDirectory {
            let target = try existing == nil ? nil : frame.target?.openDirectory(name)
            if let target, !parent.isOnSameMount(as: target) {
                return try await enterMount(cid, block, frame.path + [name], target: target)
            }
            if staged == nil { try parent.createDirectory(name) }
            try await enter(
                cid, block, frame.path + [name], parent.openDirectory(name),
                isContinued: staged != nil, target: target,
                metadata: EntryMetadata(mode: node.mode, mtime: node.mtime))
        } else if let existing, let target = frame.target {
            try await acceptExisting(node, block, name, existing, in: target)
        } else if node.isFile {
            let file = try staged == nil ? parent.createFile(name) : parent.openForUpdate(name)
            try await fillFile(file, cid, node, block, staged != nil)
        } else {
            try makeSymlink(cid, node, block, name, in: parent)
        }
    }

    // MARK: Files

    /// Writes the bytes of a file as they come.
    func stream(
        _ cid: CID, _ block: [UInt8], from offset: Int = 0,
        _ write: (UnsafeRawBufferPointer) throws -> Void
    ) async throws {
        var walk = try FileWalk(root: cid, range: offset..<Int.max)
        // A dag-pb leaf is asked for before it is announced, so its block is here already.
        var held = (cid: cid, block: block)
        while true {
            switch try walk.next() {
            case .needBlock(let wanted):
                if wanted != held.cid { held = (wanted, try await source.block(wanted)) }
                try held.block.withUnsafeBytes { try walk.supply($0, for: wanted) }
            case .leaf(let leaf):
                if leaf.cid != held.cid { held = (leaf.cid, try await source.block(leaf.cid)) }
                try held.block.withUnsafeBytes { bytes in
                    let wanted = try leaf.wantedRange(in: bytes)
                    try write(UnsafeRawBufferPointer(rebasing: bytes[wanted]))
                }
            case .inlineData(let bytes):
                try bytes.withUnsafeBytes { try write($0) }
            case .done:
                return
            }
        }
    }

    /// - Parameter isContinued: The file's verified prefix is kept.
    private func fillFile(
        _ file: FileDescriptor, _ cid: CID, _ node: UnixFSNode, _ block: [UInt8],
        _ isContinued: Bool
    ) async throws {
        var offset = 0
        if isContinued {
            let copy = LocalCopy(file, try file.loadStatus(), source: source)
            offset = try await copy.intactByteCount(node, block)
            try file.truncate(to: offset)
        }
        try await stream(cid, block, from: offset) { bytes in
            try file.writeAll(bytes, at: offset)
            offset += bytes.count
        }
        try file.apply(mode: node.mode, mtime: node.mtime)
        count(node)
    }

    private func makeSymlink(
        _ cid: CID, _ node: UnixFSNode, _ block: [UInt8], _ name: [UInt8], in parent: Directory
    ) throws {
        guard node.type == .symlink else {
            throw CommandOutcome(
                .local, "\(cid) is a UnixFS metadata node and cannot be saved as a file")
        }
        try parent.createSymlink(name, target: Array(block[node.payload]))
        if let mtime = node.mtime { try parent.setModified(mtime, of: name) }
        count(node)
    }

    /// The first block of an entry that is on disk, rebuilt from that copy if possible.
    private func firstBlock(
        of entry: DirectoryEntry, _ status: FileStatus, in parent: Directory
    ) async throws -> [UInt8] {
        if status.kind == .file {
            let copy = LocalCopy(try parent.openFile(entry.name), status, source: source)
            if let block = try copy.soleBlock(entry.cid) { return block }
        }
        return try await source.probe(entry.cid)
    }

    /// - Throws: `NameTaken`, unless the download resumes and the entry has the right content.
    private func acceptExisting(
        _ node: UnixFSNode, _ block: [UInt8], _ name: [UInt8], _ status: FileStatus,
        in parent: Directory
    ) async throws {
        var isEqual = false
        if resumes, node.type == .symlink, status.kind == .symbolicLink {
            isEqual = try parent.loadLinkTarget(name) == Array(block[node.payload])
        } else if resumes, node.isFile, status.kind == .file, status.byteCount == node.fileByteCount
        {
            let copy = LocalCopy(try parent.openFile(name), status, source: source)
            isEqual = try await copy.intactByteCount(node, block) == node.fileByteCount
        }
        guard isEqual else { throw NameTaken(path: parent.shown(name)) }
        count(node)
    }

    private func count(_ node: UnixFSNode) {
        fileCount += 1
        if node.isFile { byteCount += node.fileByteCount }
    }

    static func node(_ cid: CID, _ block: [UInt8]) throws -> UnixFSNode {
        do {
            return try block.withUnsafeBytes { try UnixFSNode(cid: cid, block: $0) }
        } catch {
            throw CommandOutcome(
                .local, "\(cid) is not a file or directory: \(error); download it with --format car"
            )
        }
    }

    private static func walk(_ cid: CID, _ block: [UInt8]) throws -> DirectoryWalk {
        var walk = DirectoryWalk(root: cid)
        // A CID that holds its block asks for none: the first step is the first entry already.
        if cid.identityData == nil, case .needBlock = try walk.next() {
            try block.withUnsafeBytes { try walk.supply($0, for: cid) }
        }
        return walk
    }
}
