import FileImport
import Importer
import Multiformats
import PosixIO
import Synchronization

/// Writes one entry of a directory into a partial output.
final class EntryRestorer: Sendable {
    private let tree: TreeRestorer
    private let entry: TreeTraversal.Entry
    private let directory: CID
    private let frame: TreeRestorer.Frame
    /// Whether the partial output has something that belongs to this entry. Anything else that the
    /// file system finds under its name belongs to a sibling.
    private let staging = Atomic(false)

    init(
        _ tree: TreeRestorer, _ entry: TreeTraversal.Entry, of directory: CID,
        in frame: TreeRestorer.Frame
    ) {
        self.tree = tree
        self.entry = entry
        self.directory = directory
        self.frame = frame
    }

    private var streams: Streams { tree.streams }
    private var name: [UInt8] { entry.name }
    private var parent: Directory { frame.directory }

    private var isStaged: Bool {
        get { staging.load(ordering: .sequentiallyConsistent) }
        set { staging.store(newValue, ordering: .sequentiallyConsistent) }
    }

    func run(_ held: HeldBlocks?) async throws {
        isStaged = try frame.earlier?.claim(name) ?? false
        do {
            if !entry.choice.isSkipped, try await add(held) { return }
        } catch {
            let isCollision = (error as? IOError)?.isAlreadyThere == true
            try tree.omissions.omit(
                entry.path,
                after: isCollision ? NameCollision(path: RawPath(names: entry.path)) : error)
            tree.traversal.selection.noteSelected(
                entry.path, isDirectory: entry.choice.mayBeDirectory)
        }
        try await removeStaged()
    }

    /// - Returns: `false` if nothing of the entry belongs in this partial output.
    private func add(_ held: HeldBlocks?) async throws -> Bool {
        guard PathSafety.isComponent(name) else {
            throw VerificationError.badEntryName(directory: directory, name: name)
        }
        let (existing, staged) = try await loadStatuses()
        if entry.choice.isComplete, existing == nil, staged == nil {
            return try await tree.traversal.withSubtree(entry, held) {
                try await add(tree.traversal.item(entry, $0), existing: nil, staged: nil, $0)
            }
        }
        let item: UnixFSItem?
        if !entry.choice.takesFile {
            item = try await tree.traversal.directory(entry, held)
        } else if tree.resumes, let existing, let target = frame.target {
            item = try await load(existing, in: target, held)
        } else {
            item = try await load(staged, in: parent, held)
        }
        guard let item else { return tree.traversal.selection.take(entry, isDirectory: false) }
        return try await add(item, existing: existing, staged: staged, held)
    }

    private func add(
        _ item: UnixFSItem, existing: FileStatus?, staged: FileStatus?, _ held: HeldBlocks?
    ) async throws -> Bool {
        guard tree.traversal.selection.take(entry, isDirectory: item.node.isDirectory) else {
            return false
        }
        if item.node.isDirectory {
            return try await addDirectory(item, existing: existing, staged: staged, held)
        }
        let isContinued = staged?.kind == .file && item.node.isFile && existing == nil
        if !isContinued { try await removeStaged() }
        var meteredByteCount = 0
        if let existing, let target = frame.target {
            try await tree.acceptExisting(item, entry.path, name, existing, in: target, held)
        } else if item.node.isFile {
            let restorer = FileRestorer(
                streams: streams, item: item, held: held, isContinued: isContinued, base: nil)
            try await tree.write(restorer, entry.path, frame.sync) { [self] in
                let file = try isContinued ? parent.openForUpdate(name) : parent.createFile(name)
                isStaged = true
                return file
            }
            meteredByteCount = item.node.fileByteCount
        } else {
            try await streams.onDisk { [self] in
                try tree.createSymlink(item, entry.path, name, in: parent)
            }
        }
        if held == nil { streams.meter.skip(Int(clamping: entry.link.tsize) - meteredByteCount) }
        return true
    }

    private func addDirectory(
        _ item: UnixFSItem, existing: FileStatus?, staged: FileStatus?, _ held: HeldBlocks?
    ) async throws -> Bool {
        guard let existing, let outer = frame.target, let merge = frame.merge else {
            return try await stage(item, isContinued: staged?.kind == .directory, for: nil, held)
        }
        guard existing.kind == .directory else { throw NameTaken(path: outer.shown(name)) }
        let (target, canStage) = try await streams.onDisk { [self] in
            try merge.resumed?.open(name, existing, in: outer, stored: item.metadata)
            let target = try outer.openDirectory(name)
            return (target, try parent.canStageEntries(for: target))
        }
        return try await withCleanup {
            try merge.resumed?.leave(entry.path, existing, stored: item.metadata)
        } after: {
            if canStage {
                return try await stage(
                    item, isContinued: staged?.kind == .directory, for: target, held)
            }
            try await tree.fillOutput(
                in: target, with: item, entry.path, entry.choice.directoryScope, merge, held)
            return false
        }
    }

    /// - Returns: `false` if the directory was searched and has no selected entry.
    private func stage(
        _ item: UnixFSItem, isContinued: Bool, for target: Directory?, _ held: HeldBlocks?
    ) async throws -> Bool {
        if !isContinued {
            try await removeStaged()
            try await streams.onDisk { [self] in try parent.createDirectory(name) }
            isStaged = true
        }
        var inner = try await tree.openFrame(name, in: parent, isContinued: isContinued, frame.sync)
        inner.merge = frame.merge
        inner.target = target
        let scope = entry.choice.directoryScope
        try await tree.fill(inner, with: item, entry.path, scope, held)
        return try await streams.onDisk { [self, inner] in
            if scope == .searched, try inner.directory.isEmpty { return false }
            try tree.finish(inner, item, entry.path)
            return true
        }
    }

    /// What has this name in the destination, and in the partial output.
    private func loadStatuses() async throws -> (existing: FileStatus?, staged: FileStatus?) {
        guard frame.target != nil || isStaged else { return (nil, nil) }
        return try await streams.onDisk { [self] in
            let existing = try frame.target?.loadStatus(name)
            if existing == nil, entry.choice.takesFile { try frame.target?.checkCanCreate(name) }
            let staged = try isStaged ? parent.loadStatus(name) : nil
            if let staged { try parent.makeWritable(name, staged) }
            return (existing, staged)
        }
    }

    /// Loads the first block, which is rebuilt from a local file if possible.
    private func load(_ status: FileStatus?, in directory: Directory, _ held: HeldBlocks?)
        async throws -> UnixFSItem
    {
        if let status, status.kind == .file,
            let item = try await streams.openCopy(name, status, in: directory).soleBlock(entry.link)
        {
            return item
        }
        return try await tree.traversal.item(entry, held)
    }

    private func removeStaged() async throws {
        guard isStaged else { return }
        try await streams.onDisk { [self] in try parent.removeTree(name) }
        isStaged = false
    }
}
