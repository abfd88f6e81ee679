import FileImport
import Importer
import Multiformats
import PosixIO
import Synchronization

/// Removes the differences of a copy. Each entry is written beside its destination and then renamed,
/// and deletions wait for `finish`.
final class CopyUpdate: DifferenceHandler {
    /// A file that replaces a directory once that has been deleted.
    private struct Postponed {
        let entry: TreeTraversal.Entry
        let keepsParentTime: Bool
    }

    private let restorer: TreeRestorer
    private let extras: ExtraEntries
    private let deletes: Bool
    private let deletions = Deletions()
    /// A lock, because entries are visited concurrently.
    private let postponed = Mutex<[Postponed]>([])

    private var streams: Streams { restorer.streams }
    private var traversal: TreeTraversal { restorer.traversal }

    init(_ restorer: TreeRestorer, deletes: Bool, includesHidden: Bool) {
        self.restorer = restorer
        self.deletes = deletes
        extras = ExtraEntries(restorer.traversal, includesHidden: includesHidden) {
            try PartialName.removeIfAbandoned($0, in: $1, notify: restorer.notify)
        }
    }

    /// Deletes the extra entries, and saves the files that had to wait for that.
    ///
    /// - Returns: The number of deleted entries.
    func finish(in root: Directory) async throws -> Int {
        let count = try await deletions.perform(in: root, streams, restorer.omissions)
        for file in postponed.withLock({ $0 }) {
            do {
                let parent = try OpenedDirectory(
                    file.entry.path.dropLast(), in: root, keepsTime: file.keepsParentTime,
                    streams.copySync)
                try await withCleanup(parent.close) {
                    try await save(file.entry, nil, replacing: nil, in: parent.directory)
                }
            } catch {
                try restorer.omissions.omit(file.entry.path, after: error)
            }
        }
        if let warning = extras.keptDirectories.warning { restorer.notify(warning) }
        return count
    }

    // MARK: Differences

    func differs(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem?, local: FileStatus?,
        in parent: CopyDirectory
    ) async throws {
        if let local { try parent.directory.checkIsReplaceable(entry.name, local) }
        if local?.kind == .directory,
            try await streams.onDisk({ try self.postpone(entry, in: parent) })
        {
            return
        }
        try await save(entry, item, replacing: local, in: parent.directory)
    }

    func attributesDiffer(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory
    ) async throws {
        // Other names of the file, as in a snapshot made of hard links, must not change.
        guard local.kind == .file, local.linkCount == 1 else {
            return try await save(entry, item, replacing: local, in: parent.directory)
        }
        // It gets no record, because the new time would hide a write since the comparison.
        try await streams.onDisk { [self] in
            let file = try parent.directory.openToVerify(entry.name, local)
            try restorer.omissions.settingAttributes(of: entry.path) {
                try file.apply(item.metadata)
            }
            try streams.copySync.add(file, in: parent.directory)
            try traversal.dotfiles?.note(entry.path, file.loadStatus())
        }
    }

    func collides(_ entry: TreeTraversal.Entry, in parent: CopyDirectory) throws {
        throw NameCollision(path: RawPath(names: entry.path))
    }

    func isExtra(_ name: [UInt8], in parent: CopyDirectory) throws {
        guard deletes else {
            return try PartialName.removeIfAbandoned(
                name, in: parent.directory, notify: restorer.notify)
        }
        try extras.visit(parent.path + [name], in: parent.directory, parent.scope) {
            try delete($0, below: parent)
        }
    }

    func inDirectory(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, local: FileStatus,
        in parent: CopyDirectory,
        _ compare: () async throws -> Void
    ) async throws {
        let isReadOnly = local.permissions & 0o700 != 0o700
        if isReadOnly {
            try await streams.onDisk {
                try ResumedDirectories.ifOwner {
                    try parent.directory.makeWritable(entry.name, local)
                }
            }
        }
        let wanted = EntryMetadata(
            mode: item.metadata.mode ?? (isReadOnly ? local.permissions : nil),
            mtime: item.node.mtime)
        guard !wanted.isEmpty else { return try await compare() }
        try await withCleanup {
            try await streams.onDisk { [omissions = restorer.omissions, streams] in
                let directory = try parent.directory.openDirectory(entry.name)
                guard try !wanted.matches(directory.file.loadStatus()) else { return }
                try omissions.settingAttributes(of: entry.path) {
                    try ResumedDirectories.ifOwner { try directory.apply(wanted) }
                }
                try streams.copySync.add(directory.file, in: directory)
            }
        } after: {
            try await compare()
        }
    }

    // MARK: Saving

    private func save(
        _ entry: TreeTraversal.Entry, _ known: UnixFSItem?, replacing local: FileStatus?,
        in parent: Directory
    ) async throws {
        let link = entry.link
        if let known { return try await save(entry, known, nil, replacing: local, in: parent) }
        if local == nil, entry.choice.isComplete {
            return try await streams.withSubtree(link.cid, tsize: link.tsize, nil) { held in
                try await save(
                    entry, traversal.item(link.cid, held), held, replacing: nil, in: parent)
            }
        }
        let item =
            try await entry.choice.takesFile
            ? traversal.item(link.cid, nil) : traversal.directory(entry)
        if let item { try await save(entry, item, nil, replacing: local, in: parent) }
    }

    private func save(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, _ held: HeldBlocks?,
        replacing local: FileStatus?, in parent: Directory
    ) async throws {
        let (node, scope) = (item.node, entry.choice.directoryScope)
        guard traversal.selection.take(entry, isDirectory: node.isDirectory) else { return }
        guard node.isFile || node.isDirectory else {
            return try await streams.onDisk {
                try self.saveSymlink(entry, item, replaces: local != nil, in: parent)
            }
        }
        var base: LocalCopy?
        if let local, local.kind == .file, node.isFile, !node.links.isEmpty {
            base = try await streams.openCopy(entry.name, local, in: parent)
        }
        var access: FileAccess?
        if let local, local.kind == .file, node.isFile {
            access = try await streams.onDisk {
                try FileAccess(parent.openToVerify(entry.name, local))
            }
        }
        let resumes = restorer.resumes && item.cumulativeByteCount > streams.sizes.subtree
        let output = try await restorer.openOutput(
            item, as: entry.name, in: parent, resumes: resumes)
        do {
            try await restorer.fill(
                output, with: item, entry.path, scope, held, base: base, keeping: access)
            try await streams.onDisk {
                if node.isDirectory, scope == .searched,
                    try parent.openDirectory(output.name).isEmpty
                {
                    return output.abandon()
                }
                try output.publish(replaces: local != nil)
            }
        } catch {
            output.abandon()
            throw error
        }
    }

    private func saveSymlink(
        _ entry: TreeTraversal.Entry, _ item: UnixFSItem, replaces: Bool, in parent: Directory
    ) throws {
        let name = replaces ? PartialName.unique : entry.name
        do {
            try restorer.createSymlink(item, entry.path, name, in: parent)
            if replaces { try parent.replace(entry.name, with: name, isDirectory: false) }
        } catch  where replaces {
            try parent.removeTree(name)
            throw error
        }
        try parent.file.synchronizeIfSupported()
    }

    // MARK: Deleting

    /// - Returns: `false` if the directory in the file's place is empty, and can be replaced now.
    private func postpone(_ entry: TreeTraversal.Entry, in parent: CopyDirectory) throws -> Bool {
        let directory = try parent.directory.openDirectory(entry.name)
        PartialName.removeAbandoned(in: directory, notify: restorer.notify)
        if try directory.isEmpty { return false }
        try extras.clear(entry.path, in: parent, deletes: deletes) { try delete($0, below: parent) }
        postponed.withLock {
            $0.append(Postponed(entry: entry, keepsParentTime: parent.stored.mtime != nil))
        }
        return true
    }

    private func delete(_ found: ExtraEntries.Found, below parent: CopyDirectory) throws {
        if found.isKept { return }
        let isChild = found.path.count == parent.path.count + 1
        try deletions.add(
            found.path, isDirectory: found.isDirectory,
            keepsParentTime: isChild && parent.stored.mtime != nil)
    }
}
