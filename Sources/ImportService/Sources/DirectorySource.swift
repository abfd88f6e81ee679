import AsyncSupport
import FileImport
import Glibc
import Importer
import IngestAPI
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import S3Protocol
import ShardStorage
import Synchronization

/// Reads a file or a directory that the peer has mounted.
///
/// Only the source's own path is resolved. Below it, no symlink is followed: each name is opened
/// in its open parent, so one that becomes a symlink meanwhile leads nowhere. To follow symlinks,
/// each entry is resolved, checked against the permission, and opened as the source itself is.
final class DirectorySource: SourceReader {
    static let slash = UInt8(ascii: "/")
    static let threadCount = 32
    /// The pieces of a large file that are read concurrently.
    private static let pieceCount = 4
    /// An open parent may have been renamed, so it serves only the files that follow immediately.
    private static let parentLifetime = Duration.seconds(2)
    private static let pieceByteCount = 1 << 20
    /// Well above the time for which Linux leaves a page dirty.
    private static let writeBackSeconds: Int64 = 120
    private static let privateReason = "it belongs to a daemon, and no import may read it"

    /// Its own threads, because a mount may hang.
    private let workers: WorkerPool
    /// The source's resolved name in `parent`.
    private let name: [UInt8]
    private let parent: Directory
    private let privateFiles: [FileStatus]
    private let rules: IgnoreRules
    /// Set if symlinks are followed.
    private let following: (url: SourceURL, root: [[UInt8]], permission: SourcePermission)?

    /// The parents of the files that were opened last. The threads share it.
    private let parents = Mutex<[[UInt8]: (directory: Directory, end: ContinuousClock.Instant)]>([:]
    )

    static func open(
        _ url: SourceURL, permission: SourcePermission, privatePaths: [String],
        ignoring rules: IgnoreRules, followsSymlinks: Bool = false
    )
        async throws -> DirectorySource
    {
        let workers = try WorkerPool(name: "import", threadCount: threadCount)
        return try await run(on: workers) {
            try DirectorySource(url, permission, privatePaths, rules, followsSymlinks, workers)
        }
    }

    private init(
        _ url: SourceURL, _ permission: SourcePermission, _ privatePaths: [String],
        _ rules: IgnoreRules, _ followsSymlinks: Bool, _ workers: WorkerPool
    ) throws {
        let resolved = try Self.resolve(url.components)
        try permission.check(url) { Self.contains($0, resolved) }
        following = followsSymlinks ? (url, resolved, permission) : nil
        // A path that cannot be examined cannot be read either.
        let privateFiles = privatePaths.compactMap { try? FileSystem.loadStatus($0) }
        parent = try Self.enter(resolved.dropLast(), in: Directory("/"), avoiding: privateFiles)
        name = resolved.last ?? Array(".".utf8)
        self.privateFiles = privateFiles
        (self.rules, self.workers) = (rules, workers)
    }

    /// False for an empty directory, which is what a missing mount looks like.
    func hasContent() async throws -> Bool {
        try await run { [self] in
            try parent.loadStatus(name)?.kind == .file
                || parent.openDirectory(name).openNames().next() != nil
        }
    }

    func open(_ object: SourceObject, range: Range<Int>?, of _: ObjectContent?) async throws
        -> OpenedObject
    {
        let found = try await run { [self] in try open(object) }
        let status = found.status
        var opened = OpenedObject(content: .init(version: Self.version(of: status), isStrong: true))
        { nil }
        opened.metadata = Self.metadata(of: status)
        guard let file = found.file else {
            var target = Optional(ByteBuffer(bytes: found.target))
            (opened.content.byteCount, opened.next) = (found.target.count, { target.take() })
            return opened
        }
        var offset = range?.lowerBound ?? 0
        let end = min(range?.upperBound ?? .max, status.byteCount)
        (opened.content.byteCount, opened.range) = (status.byteCount, min(offset, end)..<end)
        var digests: [(range: Range<Int>, digest: Int)] = []
        let pieces = Lookahead<Range<Int>, ByteBuffer> { [self] range in
            try await run { try Self.read(range, of: file, status) }
        }
        opened.next = { [self] in
            let upcoming = stride(from: offset, to: end, by: Self.pieceByteCount).prefix(
                Self.pieceCount
            )
            .map { $0..<min(end, $0 + Self.pieceByteCount) }
            guard let range = upcoming.first else { return nil }
            offset = range.upperBound
            upcoming.dropFirst().forEach(pieces.start)
            let piece = try await pieces.response(to: range)
            guard found.isRecent else { return piece }
            digests.append((range, Self.digest(of: piece)))
            for (range, digest) in offset == end ? digests : [] {
                let again = try await run { try Self.read(range, of: file, status) }
                guard Self.digest(of: again) == digest else { throw SourceFault.changed }
            }
            return piece
        }
        return opened
    }

    // MARK: Blocking calls

    private struct Found: Sendable {
        let status: FileStatus
        var file: PosixIO.FileDescriptor?
        var target: [UInt8] = []
        /// It may be written through a mapping, which sets its times only when a clean page becomes
        /// dirty. It is therefore flushed, and read twice for file systems that flush nothing.
        var isRecent = false
    }

    private func open(_ object: SourceObject) throws -> Found {
        let (directory, name) = try locateFile(object.name)
        if object.kind == .symlink, let status = try directory.loadStatus(name) {
            return Found(status: status, target: try directory.loadLinkTarget(name))
        }
        let file = try directory.openFile(name)
        let status = try file.loadStatus()
        guard status.kind == .file else { throw SourceFault(.permanent, "it is no longer a file") }
        guard !Self.contains(privateFiles, status) else {
            throw SourceFault(.permanent, Self.privateReason)
        }
        var byte: UInt8 = 0
        if status.byteCount == 0,
            try withUnsafeMutableBytes(of: &byte, { try file.readSome(into: $0, at: 0) }) > 0
        {
            throw SourceFault(.changed, "it has content, but reports a size of 0")
        }
        let isRecent = Int64(time(nil)) - Self.writeBackSeconds < status.changedSeconds
        // A read-only mount may refuse it, and then has no local writer.
        if isRecent { try? file.synchronizeData() }
        return Found(status: status, file: file, isRecent: isRecent)
    }

    private static func digest(of piece: ByteBuffer) -> Int {
        var hasher = Hasher()
        piece.withUnsafeReadableBytes { hasher.combine(bytes: $0) }
        return hasher.finalize()
    }

    private static func read(
        _ range: Range<Int>, of file: PosixIO.FileDescriptor, _ status: FileStatus
    )
        throws -> ByteBuffer
    {
        var buffer = ByteBufferAllocator().buffer(capacity: range.count)
        let result = Result {
            try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: range.count) {
                try file.readAll(into: .init(rebasing: $0[..<range.count]), at: range.lowerBound)
                return range.count
            }
        }
        // A file that was truncated has also changed.
        try status.checkUnchanged(file)
        _ = try result.get()
        return buffer
    }

    func examineRoot() throws -> ListedItem? {
        try parent.loadStatus(name, isFresh: true).flatMap {
            try examine(name, $0, in: parent, at: [])
        }
    }

    func openDirectory(at path: [UInt8]) throws -> Directory {
        let (parent, name) = try locate(path)
        return try Self.enter(name, in: parent, avoiding: privateFiles)
    }

    /// - Returns: `nil` for an entry that is ignored.
    func examine(_ name: [UInt8], _ status: FileStatus, in directory: Directory, at path: [UInt8])
        throws
        -> ListedItem?
    {
        if status.kind == .symbolicLink, following != nil {
            return try examineTarget(ofLinkAt: path)
        }
        if ignores(path, isDirectory: status.kind == .directory) { return nil }
        var object = SourceObject(name: path)
        switch status.kind {
        case .other: return .skipped(name: path, reason: "it is a socket, FIFO or device")
        case .directory:
            do {
                _ = try Self.enter(name, in: directory, avoiding: privateFiles)
            } catch let error as PosixIO.IOError
                where error.code == EACCES && name.elementsEqual("lost+found".utf8) && !path.isEmpty
                && Self.isMountRoot(directory)
            {
                return .omitted(name: path)
            } catch {
                return .failure(name: path, reason: "\(error)", hidesOthers: true)
            }
            (object.kind, object.metadata) = (.directory, Self.metadata(of: status))
        case .file, .symbolicLink:
            object.kind = status.kind == .file ? .file : .symlink
            (object.byteCount, object.acceptsRanges) = (status.byteCount, true)
            object.metadata = Self.metadata(of: status)
            // A link that has just been replaced is reported when it is read.
            if object.kind == .symlink, let target = try? directory.loadLinkTarget(name) {
                object.leavesTree = EntryWarnings.leavesTree(
                    target, depth: names(of: path).count - 1)
            }
            // Renaming a directory puts other files at its paths, and leaves their times as they are.
            object.revision = "\(status.inode)"
            // Another write could still leave the times of a very recent file as they are.
            if FileStamp(status) != nil { object.version = Self.version(of: status) }
        }
        return .object(object)
    }

    private func examineTarget(ofLinkAt path: [UInt8]) throws -> ListedItem? {
        do {
            let (directory, name) = try locate(path)
            guard let status = try directory.loadStatus(name), status.kind != .symbolicLink else {
                throw SourceFault.changed
            }
            if status.kind == .directory, !ignores(path, isDirectory: true) {
                try rejectCycle(at: path)
            }
            return try examine(name, status, in: directory, at: path)
        } catch {
            if ignores(path, isDirectory: false) || ignores(path, isDirectory: true) { return nil }
            return .failure(
                name: path, reason: "cannot follow the symlink: \(error)", hidesOthers: true)
        }
    }

    private func rejectCycle(at path: [UInt8]) throws {
        guard let root = following?.root else { return }
        let names = names(of: path).dropFirst()
        let target = try Self.resolve(root + names)
        for count in 0..<names.count
        where try Self.resolve(root + names.prefix(count)).starts(with: target) {
            throw SourceFault(.permanent, "it leads to a directory that contains it")
        }
    }

    func ignores(_ path: [UInt8], isDirectory: Bool) -> Bool {
        !rules.isEmpty && !path.isEmpty
            && rules.ignores(Array(names(of: path).dropFirst()), isDirectory: isDirectory)
    }

    private static func isMountRoot(_ directory: Directory) -> Bool {
        // If that cannot be told, the failure is reported.
        guard let own = try? directory.file.loadStatus(),
            let above = try? directory.loadStatus(Array("..".utf8))
        else { return false }
        return own.device != above.device || own.inode == above.inode
    }

    private func names(of path: [UInt8]) -> [[UInt8]] {
        [name] + path.split(separator: Self.slash).map(Array.init)
    }

    /// Like `locate`, without opening every ancestor for each file of a directory.
    private func locateFile(_ path: [UInt8]) throws -> (Directory, [UInt8]) {
        guard following == nil, let slash = path.lastIndex(of: Self.slash) else {
            return try locate(path)
        }
        let (key, now) = (Array(path[..<slash]), ContinuousClock.now)
        if let known = parents.withLock({ $0[key] }), now < known.end {
            return (known.directory, Array(path[(slash + 1)...]))
        }
        let (directory, name) = try locate(path)
        parents.withLock { parents in
            if parents.count >= Self.threadCount { parents = [:] }
            parents[key] = (directory, now + Self.parentLifetime)
        }
        return (directory, name)
    }

    /// The open directory that has an entry, and its name there.
    private func locate(_ path: [UInt8]) throws -> (Directory, [UInt8]) {
        var (start, names) = (parent, names(of: path))
        if let (url, root, permission) = following, !path.isEmpty {
            let resolved = try Self.resolve(root + names.dropFirst())
            do throws(ImportFailure) {
                try permission.check(url) { Self.contains($0, resolved) }
            } catch {
                throw SourceFault(
                    .permanent, "its target is outside the prefixes that this import may read")
            }
            (start, names) = (try Directory("/"), resolved)
        }
        let name = names.popLast() ?? Array(".".utf8)
        return (try Self.enter(names[...], in: start, avoiding: privateFiles), name)
    }

    private static func enter(
        _ names: ArraySlice<[UInt8]>, in start: Directory, avoiding files: [FileStatus]
    )
        throws -> Directory
    {
        try names.reduce(start) { try enter($1, in: $0, avoiding: files) }
    }

    /// Also refuses the data directories, disks and backups of other daemons.
    private static func enter(_ name: [UInt8], in parent: Directory, avoiding files: [FileStatus])
        throws -> Directory
    {
        let directory = try parent.openDirectory(name)
        func has(_ name: String) throws -> Bool {
            do throws(PosixIO.IOError) {
                return try directory.loadStatus(Array(name.utf8)) != nil
            } catch {
                guard error.code == EACCES else { throw error }
                throw PosixIO.IOError("enter directory", directory.file.path, .system(EACCES))
            }
        }
        guard !contains(files, try directory.file.loadStatus()), try !has(StorageID.fileName),
            try !has(DiskLabel.fileName)
        else { throw SourceFault(.permanent, privateReason) }
        return directory
    }

    private static func contains(_ files: [FileStatus], _ status: FileStatus) -> Bool {
        files.contains { $0.device == status.device && $0.inode == status.inode }
    }

    /// A prefix that does not resolve contains nothing.
    private static func contains(_ prefix: SourceURL, _ resolved: [[UInt8]]) -> Bool {
        prefix.scheme == .file && (try? resolve(prefix.components)).map(resolved.starts) == true
    }

    private static func resolve(_ names: [[UInt8]]) throws -> [[UInt8]] {
        let path = names.flatMap { [slash] + $0 } + (names.isEmpty ? [slash] : [])
        guard let resolved = realpath(path.map(CChar.init(bitPattern:)) + [0], nil) else {
            throw IOError.current("open", path.lossyText)
        }
        defer { free(resolved) }
        return UnsafeRawBufferPointer(start: resolved, count: strlen(resolved))
            .split(separator: slash).map(Array.init)
    }

    /// Without the inode, which can differ between the mounts of the peers that list and fetch.
    private static func version(of status: FileStatus) -> String {
        "\(status.modifiedSeconds).\(status.modifiedNanoseconds) "
            + "\(status.changedSeconds).\(status.changedNanoseconds)"
    }

    private static func metadata(of status: FileStatus) -> EntryMetadata {
        EntryMetadata(
            mode: status.permissions,
            mtime: UnixFSTime(
                seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds))
    }

    func run<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws
        -> Value
    {
        try await Self.run(on: workers, body)
    }

    private static func run<Value: Sendable>(
        on workers: WorkerPool, _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        do {
            return try await workers.runUnlessCancelled(body)
        } catch is FileChanged {
            throw SourceFault.changed
        } catch let error as PosixIO.IOError {
            let isTemporary = [ESTALE, EIO, ETIMEDOUT, EMFILE, ENFILE].contains(error.code ?? 0)
            throw SourceFault(isTemporary ? .temporary : .permanent, "\(error)")
        }
    }
}
