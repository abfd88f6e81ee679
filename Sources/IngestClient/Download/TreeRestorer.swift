import FileImport
import Importer
import Multiformats
import PosixIO
import Synchronization

/// Writes UnixFS content into partial outputs while its blocks arrive, and publishes them.
///
/// Nothing leaves the directory it is given: names are single components, everything is reached
/// from open directories, and symlinks are made but never followed.
final class TreeRestorer: Sendable {
    /// A directory of a `PartialOutput`.
    struct Frame: Sendable {
        let directory: Directory
        let sync: OutputSync
        /// Set if `directory` may hold entries of an earlier run.
        var earlier: ListedNames?
        /// Set if an existing directory receives the entries when the download is complete.
        var merge: Merge?
        var target: Directory?
    }

    /// A download into an existing directory.
    final class Merge: Sendable {
        /// One for each mount and inherited group that the destination spans.
        let outputs = Mutex<[PartialOutput]>([])
        let resumed: ResumedDirectories?

        init(resumed: ResumedDirectories?) { self.resumed = resumed }
    }

    /// The files and symlinks that were saved, and the bytes of their content.
    final class Tally: Sendable {
        let fileCount = Atomic(0)
        /// Included in `fileCount`.
        let symlinkCount = Atomic(0)
        let byteCount = Atomic(0)

        func add(_ item: UnixFSItem) {
            fileCount.add(1, ordering: .relaxed)
            if item.node.type == .symlink { symlinkCount.add(1, ordering: .relaxed) }
            if item.node.isFile { byteCount.add(item.node.fileByteCount, ordering: .relaxed) }
        }
    }

    let traversal: TreeTraversal
    let resumes: Bool
    let omissions: OmissionLog
    let tally: Tally
    let notify: NoticeHandler

    var streams: Streams { traversal.streams }

    /// The meter advances by the cumulative size of each selected entry.
    ///
    /// - Parameter resumes: Keeps partial output, and accepts existing files that are equal.
    init(
        _ traversal: TreeTraversal, resumes: Bool, omissions: OmissionLog, tally: Tally,
        notify: @escaping NoticeHandler
    ) {
        self.traversal = traversal
        self.resumes = resumes
        self.omissions = omissions
        self.tally = tally
        self.notify = notify
    }

    /// Writes an item into `parent` under `name`, which must be free.
    func restore(_ item: UnixFSItem, as name: [UInt8], in parent: Directory) async throws {
        if let status = try parent.loadStatus(name) {
            return try await acceptExisting(item, [], name, status, in: parent, nil)
        }
        guard item.node.isFile || item.node.isDirectory else {
            try createSymlink(item, [], name, in: parent)
            return try parent.file.synchronizeIfSupported()
        }
        let output = try await openOutput(item, as: name, in: parent, resumes: resumes)
        PartialName.removeAbandoned(in: parent, sparing: output.name, notify: notify)
        do {
            try await fill(output, with: item, [], traversal.selection.rootScope, nil)
            try await streams.onDisk { try output.publish() }
        } catch {
            output.abandon()
            throw error
        }
    }

    /// Writes the entries of a directory into one that exists.
    func restoreEntries(of item: UnixFSItem, into directory: Directory) async throws {
        let merge = Merge(
            resumed: resumes ? try ResumedDirectories(root: directory, stored: item.metadata) : nil)
        do {
            try await fillOutput(
                in: directory, with: item, [], traversal.selection.rootScope, merge, nil)
            try await streams.onDisk {
                for output in merge.outputs.withLock({ $0 }) { try output.publish() }
            }
        } catch {
            for output in merge.outputs.withLock({ $0 }) { output.abandon() }
            merge.resumed?.abandon(notify: notify)
            throw error
        }
        try merge.resumed?.finish(streams.copySync)
    }

    // MARK: Outputs

    func openOutput(_ item: UnixFSItem, as name: [UInt8]?, in parent: Directory, resumes: Bool)
        async throws -> PartialOutput
    {
        let content = "\(item.cid.asV1)"
        guard resumes else {
            return try await streams.onDisk { [notify] in
                try PartialOutput(
                    PartialName(of: content, as: name), as: name, in: parent,
                    isDirectory: item.node.isDirectory, notify: notify)
            }
        }
        return try await PartialOutput.open(
            of: content, as: name, in: parent, isDirectory: item.node.isDirectory, resumes: true,
            notify: notify)
    }

    /// - Parameters:
    ///   - base: A local file that may have some blocks of the item.
    ///   - access: That of the file that the output replaces.
    func fill(
        _ output: PartialOutput, with item: UnixFSItem, _ path: [[UInt8]],
        _ scope: EntrySelection.Scope, _ held: HeldBlocks?, base: LocalCopy? = nil,
        keeping access: FileAccess? = nil
    ) async throws {
        guard item.node.isDirectory else {
            let file = FileRestorer(
                streams: streams, item: item, held: held, isContinued: output.isContinued,
                base: base)
            return try await write(file, path, output.sync, keeping: access) {
                try access?.conceal(output.file)
                return output.file
            }
        }
        let frame = try await openFrame(
            output.name, in: output.parent, isContinued: output.isContinued, output.sync)
        try await fill(frame, with: item, path, scope, held)
        try await streams.onDisk { try self.finish(frame, item, path) }
    }

    /// Stages the entries of a directory in a new output inside the existing directory `target`.
    func fillOutput(
        in target: Directory, with item: UnixFSItem, _ path: [[UInt8]],
        _ scope: EntrySelection.Scope, _ merge: Merge, _ held: HeldBlocks?
    ) async throws {
        let output = try await openOutput(item, as: nil, in: target, resumes: resumes)
        merge.outputs.withLock { $0.append(output) }
        PartialName.removeAbandoned(in: target, sparing: output.name, notify: notify)
        var frame = try await openFrame(
            output.name, in: target, isContinued: output.isContinued, output.sync)
        frame.merge = merge
        frame.target = target
        try await fill(frame, with: item, path, scope, held)
    }

    // MARK: Directories

    func openFrame(_ name: [UInt8], in parent: Directory, isContinued: Bool, _ sync: OutputSync)
        async throws -> Frame
    {
        try await streams.onDisk {
            let directory = try parent.openDirectory(name)
            return Frame(
                directory: directory, sync: sync,
                earlier: isContinued ? try ListedNames(in: directory) : nil)
        }
    }

    func fill(
        _ frame: Frame, with item: UnixFSItem, _ path: [[UInt8]], _ scope: EntrySelection.Scope,
        _ held: HeldBlocks?
    ) async throws {
        let isFresh = frame.earlier == nil && !(resumes && frame.target != nil)
        let visit = TreeTraversal.Visit(
            path: path, scope: scope, needsContent: isFresh,
            entry: { try await EntryRestorer(self, $0, of: item.cid, in: frame).run($1) },
            unreadable: { try self.omissions.omit(path, after: $0) })
        try await traversal.visit(item, held, visit)
        guard let earlier = frame.earlier else { return }
        // This run has not verified them. They may be below an unreadable part of the directory.
        try await streams.onDisk { try earlier.forEachUnclaimed(frame.directory.removeTree) }
    }

    func finish(_ frame: Frame, _ item: UnixFSItem, _ path: [[UInt8]]) throws {
        try omissions.settingAttributes(of: path) { try frame.directory.apply(item.metadata) }
        try frame.sync.add(frame.directory.file)
        try traversal.dotfiles?.note(path, frame.directory.file.loadStatus())
    }

    // MARK: Files

    func write(
        _ restorer: FileRestorer, _ path: [[UInt8]], _ sync: OutputSync,
        keeping access: FileAccess? = nil,
        open: @escaping @Sendable () throws -> FileDescriptor
    ) async throws {
        let item = restorer.item
        try await restorer.write(open: open) { [self] file in
            try access?.apply(to: file)
            try omissions.settingAttributes(of: path) { try file.apply(item.metadata) }
            try sync.complete(file)
            try traversal.records?.stampLater(path, item, file.loadStatus())
            try traversal.dotfiles?.note(path, file.loadStatus())
        }
        tally.add(item)
    }

    func createSymlink(_ item: UnixFSItem, _ path: [[UInt8]], _ name: [UInt8], in parent: Directory)
        throws
    {
        try parent.createSymlink(name, target: item.symlinkTarget())
        if let mtime = item.node.mtime {
            try omissions.settingAttributes(of: path) { try parent.setModified(mtime, of: name) }
        }
        if let records = traversal.records, let status = try parent.loadStatus(name, isFresh: true)
        {
            records.stampLater(path, item, status)
        }
        try traversal.dotfiles?.note(path, parent.loadStatus(name, isFresh: true))
        tally.add(item)
    }

    /// - Throws: `NameTaken`, unless the download resumes and the entry has the right content.
    func acceptExisting(
        _ item: UnixFSItem, _ path: [[UInt8]], _ name: [UInt8], _ status: FileStatus,
        in parent: Directory, _ held: HeldBlocks?
    ) async throws {
        guard resumes, try await streams.isEqual(item, to: name, status, in: parent, held) else {
            throw NameTaken(path: parent.shown(name))
        }
        traversal.records?.stampLater(path, item, status)
        traversal.dotfiles?.note(path, status)
        tally.add(item)
    }
}
