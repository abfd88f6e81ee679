import Importer
import Multiformats
import PosixIO

/// An entry of a tree that is being added.
package struct WalkedEntry {
    package enum Content {
        case directory
        case file(FileDescriptor)
        /// A file whose content the walk's user does not need.
        case unopenedFile
        case symlink(target: [UInt8])
    }

    package let path: ImportPath
    package let content: Content
    package let status: FileStatus
    /// For a file, taken before any of its content was read.
    package var stamp: FileStamp?
    /// The content of a small file that was read in advance.
    package var bytes: [UInt8]?
    package var cached = CachedFile()
    /// Opens the file that has this entry's name now.
    var reopen: (@Sendable () throws -> OpenedFile)?

    package var kind: EntryKind {
        switch content {
        case .directory: .directory
        case .file, .unopenedFile: .file
        case .symlink: .symlink
        }
    }
}

/// What earlier imports have recorded about a file.
package struct CachedFile: Sendable {
    /// Its CID in the hash cache, even if it has changed since.
    package var previous: CID?
    /// Set if it is unchanged and none of its blocks has to be sent.
    package var root: HashedFile?
    /// Otherwise, the leaves at its start that an interrupted import has stored.
    package var prefix: StoredPrefix?

    /// Whether none of its content has to be read.
    package var isComplete: Bool { root != nil || prefix?.isComplete == true }

    package init() {}
}

/// Walks one argument of an add depth first, entries in the order of their names' bytes.
///
/// Symlinks are entries unless the input's options or a trailing slash say to follow them. On a slow
/// file system, the calls for the next entries overlap; results and errors keep their order.
/// Memory: the names of the open directories, and the content of up to 32 small files, and a table
/// of inodes that spills.
package final class TreeWalk {
    private struct Upcoming {
        let listed: TreeListing.Entry
        var cached = CachedFile()
        var stamp: FileStamp?
        var isOpened = false
        var call: PendingCall<OpenedFile>?
    }

    private let input: AddInput
    private let listing: TreeListing
    private let moves: MoveCheck
    private let isLast: Bool
    private let latency: CallLatency
    private var upcoming: [Result<Upcoming, any Error>] = []
    /// When `false`, a file is opened only if its status leaves doubt that it can be read, and
    /// moved entries are not searched for.
    package var readsFiles = true
    /// Called once for each file, in order, possibly some entries ahead of `next`. A file is not
    /// opened if the result is complete.
    package var recall: (ImportPath, FileStamp?) throws -> CachedFile = { _, _ in CachedFile() }

    /// - Parameter moves: Shared by the walks of the input. The last one completes it.
    init(_ tree: AddInput.Tree, of input: AddInput, moves: MoveCheck, isLast: Bool) {
        listing = moves.makeListing(of: tree)
        self.input = input
        self.moves = moves
        self.isLast = isLast
        latency = CallLatency(input.callOverlap)
    }

    package var omissions: WalkOmissions {
        var omissions = listing.omissions
        if isLast { omissions.moved = moves.findings }
        return omissions
    }

    /// The threads that should read large files, if the file system is slow.
    var readers: WorkerPool? { latency.pool }

    /// After an error, the next call continues with the following entry.
    package func next() throws -> WalkedEntry? {
        while true {
            if try advanceMoveCheck() { continue }
            guard !upcoming.isEmpty else { return nil }
            if let entry = try visit(upcoming.removeFirst().get()) { return entry }
        }
    }

    /// Does a small part of the work that follows the last entry, for a caller that must not block.
    ///
    /// - Returns: `false` while entries remain, and once that work is done.
    func advanceMoveCheck() throws -> Bool {
        lookAhead()
        guard upcoming.isEmpty, readsFiles else { return false }
        if !listing.omissions.vanishedPaths.isEmpty { moves.noteDeparture() }
        return try isLast && moves.advance()
    }

    private func visit(_ next: Upcoming) throws -> WalkedEntry? {
        guard readsFiles else { return try complete(next) }
        do {
            guard let entry = try complete(next) else { return nil }
            if !entry.status.isSameFile(as: next.listed.status) { moves.noteDeparture() }
            try moves.noteVisit(of: next.listed, entry.status)
            return entry
        } catch let unreadable as UnreadableEntry {
            try moves.noteVisit(of: next.listed, next.listed.status)
            throw unreadable
        }
    }

    private func lookAhead() {
        let pool = latency.pool
        while upcoming.count < (pool == nil ? 1 : max(1, FileCalls.width)) {
            do {
                guard let listed = try listing.next() else { return }
                upcoming.append(.success(try prepare(listed, on: pool)))
            } catch {
                upcoming.append(.failure(error))
            }
        }
    }

    private func prepare(_ listed: TreeListing.Entry, on pool: WorkerPool?) throws -> Upcoming {
        var entry = Upcoming(listed: listed)
        guard case .file = listed.kind else { return entry }
        if readsFiles {
            entry.stamp = FileStamp(listed.status)
            entry.cached = try recall(listed.path, entry.stamp)
            entry.isOpened = !entry.cached.isComplete
        } else {
            let status = listed.status
            entry.isOpened = status.permissions & 0o444 != 0o444 || status.byteCount == 0
        }
        guard entry.isOpened, let pool,
            let permit = DescriptorPermit.take(below: FileCalls.descriptorLimit)
        else { return entry }
        entry.call = PendingCall(on: pool) { [open = opener(of: listed), readsFiles] in
            var file = try open()
            file.permit = permit
            if readsFiles { try file.readIfSmall() }
            return file
        }
        return entry
    }

    private func opener(of listed: TreeListing.Entry) -> @Sendable () throws -> OpenedFile {
        let directory = listed.parent?.directory ?? .current
        let follows = listing.followsLinks(in: listed.parent)
        return { [name = listed.name, status = listed.status, latency] in
            try OpenedFile(name, in: directory, seen: status, follows: follows, latency: latency)
        }
    }

    /// `nil` for a file that has vanished, or is no longer as it was selected.
    private func complete(_ entry: Upcoming) throws -> WalkedEntry? {
        let (path, status) = (entry.listed.path, entry.listed.status)
        switch entry.listed.kind {
        case .directory: return WalkedEntry(path: path, content: .directory, status: status)
        case .symlink(let target):
            return WalkedEntry(path: path, content: .symlink(target: target), status: status)
        case .file where !entry.isOpened:
            return WalkedEntry(
                path: path, content: .unopenedFile, status: status, stamp: entry.stamp,
                cached: entry.cached)
        case .file:
            guard let opened = try open(entry) else { return nil }
            // It may have changed while it waited behind other files. An argument cannot be left out.
            guard entry.listed.parent == nil || input.selects(path.components, opened.status) else {
                return nil
            }
            var cached = entry.cached
            if opened.stamp != entry.stamp { cached.prefix = nil }
            return WalkedEntry(
                path: path, content: .file(opened.file), status: opened.status, stamp: opened.stamp,
                bytes: opened.bytes, cached: cached, reopen: opener(of: entry.listed))
        }
    }

    private func open(_ entry: Upcoming) throws -> OpenedFile? {
        var call = entry.call
        func attempt() throws -> OpenedFile? {
            guard var file = try call.take()?.wait() else { return try opener(of: entry.listed)() }
            if readsFiles, try !file.refreshUnlessRead() { return try opener(of: entry.listed)() }
            return file
        }
        guard let parent = entry.listed.parent else { return try attempt() }
        return try listing.access(entry.listed.name, in: parent, attempt)
    }
}

/// A file has bytes, but says that it has none.
package struct FileOfUnknownSize: Error, CustomStringConvertible {
    package let path: String

    package var description: String {
        "\(path) has content but reports a size of 0, like files in /proc; to upload its "
            + "contents, use: ingest-cli add - < \(path)"
    }
}

/// A file is not what it was when it was opened.
package struct FileChanged: Error, CustomStringConvertible {
    package let path: String

    package init(path: String) { self.path = path }

    package var description: String {
        "\(path) changed while it was being read; retry when it is no longer being modified"
    }
}

extension FileStatus {
    /// - Throws: `FileChanged` if the open file may have been written since this status was read.
    package func checkUnchanged(_ file: FileDescriptor) throws {
        let now = try file.unlessGone { try file.loadStatus() }
        guard hasSameContent(as: now) else { throw FileChanged(path: file.path) }
    }

    func hasSameContent(as now: FileStatus) -> Bool {
        // A writer can restore the mtime, but not the ctime. A chmod or a new hard link moves it too.
        let isChangeTimeExplained =
            (now.changedSeconds, now.changedNanoseconds) == (changedSeconds, changedNanoseconds)
            || now.permissions != permissions || now.linkCount != linkCount
        return now.byteCount == byteCount && now.modifiedSeconds == modifiedSeconds
            && now.modifiedNanoseconds == modifiedNanoseconds && isChangeTimeExplained
    }
}
