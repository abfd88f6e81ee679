import FileImport
import Importer
import Multiformats
import PosixIO

/// A directory of the local copy that the stored tree has too.
struct CopyDirectory: Sendable {
    let directory: Directory
    let path: [[UInt8]]
    let scope: EntrySelection.Scope
    let stored: EntryMetadata
}

/// Reports or removes the differences that a `TreeComparison` finds. Calls are concurrent.
protocol DifferenceHandler: Sendable {
    /// An entry is absent, or has another type or content. Nothing below it has been compared.
    ///
    /// - Parameter item: Its first block, unless that was not needed.
    func differs(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem?, local: FileStatus?,
        in parent: CopyDirectory
    ) async throws

    /// A file or symlink has the stored content, but another mode or time.
    func attributesDiffer(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory
    ) async throws

    /// The file system finds an entry for this name, but that entry has another spelling.
    func collides(_ entry: TreeTraversal.Entry, in parent: CopyDirectory) async throws

    /// The stored directory lacks this name. It runs on a thread for file calls.
    func isExtra(_ name: [UInt8], in parent: CopyDirectory) throws

    /// Surrounds the comparison of a directory that both sides have.
    func inDirectory(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory,
        _ compare: () async throws -> Void
    ) async throws
}

/// Compares a stored tree with a local directory, by the boundaries of the stored blocks.
///
/// It follows no symlink, and does not read the files that its records show to be unchanged.
struct TreeComparison: Sendable {
    let traversal: TreeTraversal
    let omissions: OmissionLog
    let handler: any DifferenceHandler

    private var streams: Streams { traversal.streams }

    func compare(_ item: UnixFSItem, with copy: CopyDirectory) async throws {
        let listed = try await streams.onDisk { try ListedNames(in: copy.directory) }
        let visit = TreeTraversal.Visit(path: copy.path, scope: copy.scope) { entry, _ in
            let isListed = try listed.claim(entry.name)
            if entry.choice.isSkipped { return }
            do {
                guard PathSafety.isComponent(entry.name) else {
                    throw VerificationError.badEntryName(directory: item.cid, name: entry.name)
                }
                try await compare(entry, isListed: isListed, in: copy)
            } catch {
                try omissions.omit(entry.path, after: error)
                traversal.selection.noteSelected(
                    entry.path, isDirectory: entry.choice.mayBeDirectory)
            }
        } unreadable: {
            try omissions.omit(copy.path, after: $0)
        }
        try await traversal.visit(item, nil, visit)
        try await streams.onDisk {
            try listed.forEachUnclaimed { try handler.isExtra($0, in: copy) }
        }
    }

    func compare(_ entry: TreeTraversal.Entry, isListed: Bool, in parent: CopyDirectory)
        async throws
    {
        guard
            let local = try await streams.onDisk({
                try parent.directory.loadStatus(entry.name, isFresh: true)
            })
        else { return try await handler.differs(entry, nil, local: nil, in: parent) }
        guard isListed else { return try await handler.collides(entry, in: parent) }
        let link = entry.link
        if entry.choice.takesFile,
            traversal.records?.isUnchanged(entry.path, link.cid, local) == true
        {
            traversal.selection.noteSelected(entry.path, isDirectory: false)
            traversal.dotfiles?.note(entry.path, local)
            return streams.meter.skip(Int(clamping: link.tsize))
        }
        var stamp = FileStamp(local)
        let (item, isEqual) = try await inspect(entry, local, in: parent.directory, stamp: &stamp)
        guard traversal.selection.take(entry, isDirectory: item?.node.isDirectory == true) else {
            return
        }
        if let item, item.node.isDirectory, local.kind == .directory {
            traversal.dotfiles?.note(entry.path, local)
            return try await descend(entry, item, local, in: parent)
        }
        guard let item, isEqual else {
            return try await handler.differs(entry, item, local: local, in: parent)
        }
        streams.meter.skip(Int(clamping: link.tsize))
        traversal.dotfiles?.note(entry.path, local)
        if !item.metadata.matches(local) {
            try await handler.attributesDiffer(entry, item, local: local, in: parent)
        } else if let stamp {
            traversal.records?.keep(entry.path, link.cid, stamp)
        }
    }

    private func descend(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, _ local: FileStatus,
        in parent: CopyDirectory
    ) async throws {
        try await handler.inDirectory(entry, item, local: local, in: parent) {
            let directory = try await streams.onDisk {
                try parent.directory.openDirectory(entry.name)
            }
            let copy = CopyDirectory(
                directory: directory, path: entry.path, scope: entry.choice.directoryScope,
                stored: item.metadata)
            try await compare(item, with: copy)
        }
    }

    /// Finds the stored type, and whether a file or symlink has the stored content.
    ///
    /// - Parameter stamp: Cleared if it would not show the next change of the file.
    /// - Returns: No item for a file that differs or is not selected, if its first block is content.
    private func inspect(
        _ entry: TreeTraversal.Entry, _ local: FileStatus, in parent: Directory,
        stamp: inout FileStamp?
    ) async throws -> (item: UnixFSItem?, isEqual: Bool) {
        let link = entry.link
        guard entry.choice.takesFile else { return (try await traversal.directory(entry), false) }
        guard local.kind == .file else {
            guard link.cid.codec == .dagPB else { return (nil, false) }
            let item = try await traversal.item(entry, nil)
            let isEqual = try await streams.isEqual(item, to: entry.name, local, in: parent)
            return (item, isEqual)
        }
        let copy = try await streams.openCopy(entry.name, local, in: parent)
        if try await !streams.onDisk({ copy.file.exposeMappedWrites(local) }) { stamp = nil }
        if let item = try await copy.soleBlock(link) { return (item, true) }
        guard link.cid.codec == .dagPB else { return (nil, false) }
        if let item = try await traversal.batchedItem(entry) {
            let isEqual = try await copy.hasContent(of: item)
            return (item, isEqual)
        }
        if let leaf = await streams.describeLeaf(link),
            leaf.byteCount != local.byteCount
                || UnixFSNode.isPlainLeaf(link.cid, tsize: link.tsize, byteCount: leaf.byteCount)
        {
            return (nil, false)
        }
        let item = try await traversal.item(link.cid, nil)
        let isEqual = try await copy.hasContent(of: item)
        return (item, isEqual)
    }
}
