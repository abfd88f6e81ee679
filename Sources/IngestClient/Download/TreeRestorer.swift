import FileImport
import Importer
import Multiformats
import PosixIO

/// Writes UnixFS content to disk while its blocks arrive.
///
/// Nothing leaves the directory it is given: names are single components, everything is reached
/// from open directories, and symlinks are made but never followed.
final class TreeRestorer {
    private struct Frame {
        let entries: SelectedEntries
        /// Part of a `PartialOutput`.
        let directory: Directory
        /// Set if `directory` may hold entries of an earlier run.
        let earlier: EarlierEntries?
        /// The existing directory that receives the entries when the download is complete.
        let target: Directory?
        /// `nil` if `directory` itself is never published.
        let metadata: EntryMetadata?
    }

    private let source: any BlockSupply
    private let files: FileRestorer
    private let resumes: Bool
    private let selection: EntrySelection
    private let meter: ProgressMeter
    private let onOmitted: ((OmittedPath) throws -> Void)?
    private let notify: NoticeHandler
    private var frames: [Frame] = []
    /// One for each mount that the destination spans.
    private var outputs: [PartialOutput] = []
    /// Set while a download resumes into an existing directory.
    private var resumed: ResumedDirectories?
    private(set) var fileCount = 0
    private(set) var byteCount = 0

    /// - Parameters:
    ///   - resumes: Keeps partial output, continues it, and accepts existing files that are equal.
    ///   - meter: Advances by the cumulative size of each selected entry.
    ///   - onOmitted: If set, entries that cannot be read or written are reported and omitted.
    init(
        _ source: any BlockSupply, resumes: Bool = false,
        selection: EntrySelection = EntrySelection(), meter: ProgressMeter = ProgressMeter(),
        onOmitted: ((OmittedPath) throws -> Void)? = nil, notify: @escaping NoticeHandler = { _ in }
    ) {
        self.source = source
        self.resumes = resumes
        self.selection = selection
        self.meter = meter
        self.notify = notify
        self.onOmitted = onOmitted
        files = FileRestorer(source: source, meter: meter)
    }

    /// Writes what `cid` names into `parent` under `name`, which must be free.
    ///
    /// - Parameter block: The first block.
    func restore(
        _ cid: CID, _ block: [UInt8], as name: [UInt8], in parent: Directory
    ) async throws {
        let item = try UnixFSItem(cid, block)
        if let status = try parent.loadStatus(name) {
            return try await acceptExisting(item, name, status, in: parent)
        }
        guard item.node.isFile || item.node.isDirectory else {
            try parent.createSymlink(name, target: item.symlinkTarget())
            if let mtime = item.node.mtime { try parent.setModified(mtime, of: name) }
            return count(item)
        }
        try await publishing {
            let output = try addOutput(
                cid, as: name, in: parent, isDirectory: item.node.isDirectory)
            if item.node.isDirectory {
                return try await enter(
                    item, [], selection.rootScope, parent.openDirectory(output.name),
                    isContinued: output.isContinued, metadata: item.metadata)
            }
            if !output.isContinued, !item.node.links.isEmpty { try await source.expectSubtree(cid) }
            try await files.fill(output.file, with: item, isContinued: output.isContinued)
            try setAttributes([]) { try output.file.apply(item.metadata) }
            count(item)
        }
    }

    /// Writes the entries of a directory into one that exists.
    func restoreEntries(_ cid: CID, _ block: [UInt8], into directory: Directory) async throws {
        let item = try UnixFSItem(cid, block)
        if resumes { resumed = try ResumedDirectories(root: directory, stored: item.metadata) }
        try await publishing {
            try await enterMount(item, [], selection.rootScope, target: directory)
        }
    }

    private func publishing(_ start: () async throws -> Void) async throws {
        defer { (frames, outputs, resumed) = ([], [], nil) }
        do {
            try await start()
            while let frame = frames.last { try await step(in: frame) }
            for output in outputs { try output.publish() }
        } catch {
            for output in outputs { output.abandon() }
            resumed?.abandon(notify: notify)
            throw error
        }
        try resumed?.finish()
    }

    private func addOutput(
        _ cid: CID, as name: [UInt8]?, in parent: Directory, isDirectory: Bool
    ) throws -> PartialOutput {
        let output = try PartialOutput(
            of: "\(cid.asV1)", as: name, in: parent, isDirectory: isDirectory, resumes: resumes,
            notify: notify)
        outputs.append(output)
        return output
    }

    // MARK: Directories

    private func enterMount(
        _ item: UnixFSItem, _ path: [[UInt8]], _ scope: EntrySelection.Scope, target: Directory
    ) async throws {
        let output = try addOutput(item.cid, as: nil, in: target, isDirectory: true)
        try await enter(
            item, path, scope, target.openDirectory(output.name), isContinued: output.isContinued,
            target: target, metadata: nil)
    }

    private func enter(
        _ item: UnixFSItem, _ path: [[UInt8]], _ scope: EntrySelection.Scope,
        _ directory: Directory, isContinued: Bool, target: Directory? = nil,
        metadata: EntryMetadata?
    ) async throws {
        let isFresh = !isContinued && target == nil
        if isFresh, scope == .complete { try await source.expectSubtree(item.cid) }
        let entries = SelectedEntries(
            of: item, at: path, scope, selection, source, for: isFresh ? .download : .comparison)
        frames.append(
            Frame(
                entries: entries, directory: directory,
                earlier: isContinued ? EarlierEntries(in: directory) : nil, target: target,
                metadata: metadata))
    }

    private func step(in frame: Frame) async throws {
        try Task.checkCancellation()
        let next: SelectedEntries.Step
        do {
            next = try await frame.entries.next()
        } catch {
            return try omit(frame.entries.path, after: error)
        }
        switch next {
        case .node(let byteCount): meter.add(byteCount)
        case .entry(let entry, let choice): try await visit(entry, choice, in: frame)
        case .done: try leave(frame)
        }
    }

    private func leave(_ frame: Frame) throws {
        frames.removeLast()
        try frame.earlier?.removeUnclaimed()
        guard let metadata = frame.metadata else { return }
        let path = frame.entries.path
        if frame.entries.scope == .searched, let name = path.last, try frame.directory.isEmpty {
            return try frames[frames.count - 1].directory.removeTree(name)
        }
        try setAttributes(path) { try frame.directory.file.apply(metadata) }
    }

    // MARK: Entries

    private func visit(
        _ entry: DirectoryEntry, _ choice: EntrySelection.Choice, in frame: Frame
    ) async throws {
        let (path, start, depth) = (
            frame.entries.path + [entry.name], meter.byteCount, frames.count
        )
        var isStaged = try frame.earlier?.claim(entry.name) ?? false
        do {
            guard try await add(entry, choice, to: frame, isStaged: &isStaged) else {
                if isStaged { try frame.directory.removeTree(entry.name) }
                return
            }
        } catch {
            let isCollision = (error as? IOError)?.isAlreadyThere == true
            try omit(path, after: isCollision ? NameCollision(path: RawPath(names: path)) : error)
            if isStaged { try frame.directory.removeTree(entry.name) }
            source.abandonSubtree(byteCount: entry.tsize)
        }
        // A directory that was entered advances the meter with each of its entries.
        guard frames.count == depth else { return }
        meter.skip(Int(clamping: entry.tsize) - (meter.byteCount - start))
    }

    /// - Parameter isStaged: Whether the partial output has something that belongs to this entry.
    ///   Anything else that the file system finds under its name belongs to a sibling.
    /// - Returns: `false` if the entry is not selected.
    private func add(
        _ entry: DirectoryEntry, _ choice: EntrySelection.Choice, to frame: Frame,
        isStaged: inout Bool
    ) async throws -> Bool {
        if choice.isSkipped { return false }
        let (name, parent, path) = (entry.name, frame.directory, frame.entries.path + [entry.name])
        guard PathSafety.isComponent(name) else {
            throw VerificationError.badEntryName(directory: frame.entries.cid, name: name)
        }
        let existing = try frame.target?.loadStatus(name)
        let staged = try isStaged ? parent.loadStatus(name) : nil
        if let staged { try parent.makeWritable(name, staged) }
        let item =
            if resumes, let existing, let target = frame.target {
                try await files.load(entry, from: existing, in: target)
            } else if let staged {
                try await files.load(entry, from: staged, in: parent)
            } else {
                try UnixFSItem(entry.cid, await source.block(entry.cid))
            }
        guard choice.takes(isDirectory: item.node.isDirectory) else { return false }
        if existing == nil { try frame.target?.checkCanCreate(name) }
        let target = try item.node.isDirectory ? openTarget(item, path, existing, in: frame) : nil
        let mount = target.flatMap { parent.isOnSameMount(as: $0) ? nil : $0 }
        let isContinued =
            item.node.isDirectory
            ? staged?.kind == .directory && mount == nil
            : staged?.kind == .file && item.node.isFile && existing == nil
        if isStaged, !isContinued { try parent.removeTree(name) }
        isStaged = isContinued

        if let mount {
            try await enterMount(item, path, choice.directoryScope, target: mount)
        } else if item.node.isDirectory {
            if !isContinued { try parent.createDirectory(name) }
            isStaged = true
            try await enter(
                item, path, choice.directoryScope, parent.openDirectory(name),
                isContinued: isContinued, target: target, metadata: item.metadata)
        } else if let existing, let target = frame.target {
            try await acceptExisting(item, name, existing, in: target)
        } else if item.node.isFile {
            let file = try isContinued ? parent.openForUpdate(name) : parent.createFile(name)
            isStaged = true
            try await files.fill(file, with: item, isContinued: isContinued)
            try setAttributes(path) { try file.apply(item.metadata) }
            count(item)
        } else {
            try parent.createSymlink(name, target: item.symlinkTarget())
            if let mtime = item.node.mtime {
                try setAttributes(path) { try parent.setModified(mtime, of: name) }
            }
            count(item)
        }
        return true
    }

    /// The existing directory that a directory of the dataset is merged into.
    private func openTarget(
        _ item: UnixFSItem, _ path: [[UInt8]], _ existing: FileStatus?, in frame: Frame
    ) throws -> Directory? {
        guard let existing, let parent = frame.target, let name = path.last else { return nil }
        guard existing.kind == .directory else { throw NameTaken(path: parent.shown(name)) }
        return try resumed?.open(
            name, existing, in: parent, depth: path.count, stored: item.metadata)
            ?? parent.openDirectory(name)
    }

    /// - Throws: `NameTaken`, unless the download resumes and the entry has the right content.
    private func acceptExisting(
        _ item: UnixFSItem, _ name: [UInt8], _ status: FileStatus, in parent: Directory
    ) async throws {
        guard resumes, try await files.isEqual(item, to: name, status, in: parent) else {
            throw NameTaken(path: parent.shown(name))
        }
        count(item)
    }

    /// - Throws: `error`, unless it concerns one entry and the download continues without it.
    private func omit(_ path: [[UInt8]], after error: any Error) throws {
        guard let onOmitted, let omitted = OmittedPath(path, after: error) else { throw error }
        try onOmitted(omitted)
    }

    /// An entry whose content is complete is kept even if the disk refuses its mode or time.
    private func setAttributes(_ path: [[UInt8]], _ body: () throws -> Void) throws {
        do {
            try body()
        } catch {
            guard let onOmitted else { throw error }
            try onOmitted(OmittedPath(path, .attributes, detail: "\(error)"))
        }
    }

    private func count(_ item: UnixFSItem) {
        fileCount += 1
        if item.node.isFile { byteCount += item.node.fileByteCount }
    }
}
