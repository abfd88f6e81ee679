import FileImport
import Glibc
import Multiformats
import PosixIO

/// The file or directory that holds a download until it is complete.
///
/// Its name is derived from the content and the destination, so a rerun finds it. A resumable
/// download uses a visible name. Other downloads use a hidden one, and every download removes the
/// hidden entries beside it that no running process has locked.
struct PartialOutput {
    private static let (prefix, suffix) = (Array(".ingest-".utf8), Array(".partial".utf8))
    /// Earlier releases use at most 16 digits and take no lock.
    private static let tagDigitCount = 20
    private static let unlockedLifetimeSeconds: Int64 = 7 * 86_400

    let parent: Directory
    let name: [UInt8]
    /// Holds the lock. Writable if the output is a file.
    let file: FileDescriptor
    /// Whether an earlier run created it.
    let isContinued: Bool
    /// `nil` if the entries of the output are merged into `parent`.
    private let finalName: [UInt8]?
    private let resumableName: [UInt8]
    private let notify: NoticeHandler

    /// - Parameter content: Identifies what is downloaded, and in which format.
    init(
        of content: String, as finalName: [UInt8]?, in parent: Directory, isDirectory: Bool,
        resumes: Bool, notify: @escaping NoticeHandler = { _ in }
    ) throws {
        let identity = Array("\(content)/".utf8) + (finalName ?? [])
        let digest = try identity.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        let tag = Array(Hexadecimal.text(digest).utf8.prefix(Self.tagDigitCount))
        let hidden = Self.prefix + tag + Self.suffix
        var visible = finalName.flatMap { $0.count <= 200 ? $0 : nil } ?? Array("ingest".utf8)
        visible.append(UInt8(ascii: "."))
        visible += tag + Self.suffix
        if resumes, try parent.loadStatus(visible) == nil {
            try Self.ifAbandoned(hidden, in: parent) {
                try parent.rename(hidden, to: visible, in: parent)
            }
        }
        Self.removeAbandoned(in: parent, notify: notify)
        let name = resumes ? visible : hidden
        (file, isContinued) = try Self.claim(name, in: parent, isDirectory: isDirectory)
        self.name = name
        self.parent = parent
        self.notify = notify
        self.finalName = finalName
        resumableName = visible
    }

    func publish() throws {
        defer { withExtendedLifetime(file) {} }
        if let finalName {
            try parent.rename(name, to: finalName, in: parent)
        } else {
            try parent.openDirectory(name).moveEntries(into: parent)
            try parent.removeTree(name)
        }
        try Self.ifAbandoned(resumableName, in: parent) { try parent.removeTree(resumableName) }
    }

    /// Removes the output of a failed download, unless it can be resumed.
    func abandon() {
        defer { withExtendedLifetime(file) {} }
        do {
            guard let status = try parent.loadStatus(name) else { return }
            guard name == resumableName, try !isEmpty(status) else {
                return try parent.removeTree(name)
            }
            notify(
                "partial output is kept in \(parent.shown(name)); run the same command to resume")
        } catch {
            notify("warning: \(error); delete the partial output \(parent.shown(name))")
        }
    }

    private func isEmpty(_ status: FileStatus) throws -> Bool {
        guard status.kind == .directory else { return status.byteCount == 0 }
        return try parent.openDirectory(name).isEmpty
    }

    // MARK: Locking

    private static func claim(
        _ name: [UInt8], in parent: Directory, isDirectory: Bool
    ) throws -> (FileDescriptor, Bool) {
        // Another download's cleanup can lock and remove a new entry before this one locks it.
        for _ in 0..<20 {
            let status = try parent.loadStatus(name)
            do {
                if status != nil {
                    guard status?.kind == (isDirectory ? .directory : .file),
                        isOwned(name, in: parent)
                    else { throw NameTaken(path: parent.shown(name)) }
                } else if isDirectory {
                    try parent.createDirectory(name)
                } else {
                    _ = try parent.createFile(name)
                }
                if let file = try lock(name, in: parent) { return (file, status != nil) }
            } catch let error as IOError where error.isAlreadyThere {
                continue
            }
            usleep(10_000)
        }
        throw DownloadError.failed(
            "another process is downloading to \(parent.shown(name)); wait for it to exit")
    }

    /// - Parameter isStrict: Gives up on a file system without locks, instead of proceeding.
    /// - Returns: `nil` if the entry is gone or locked by another process.
    private static func lock(
        _ name: [UInt8], in parent: Directory, isStrict: Bool = false
    ) throws -> FileDescriptor? {
        guard let status = try parent.loadStatus(name), [.file, .directory].contains(status.kind)
        else { return nil }
        do {
            // Cleanup must not change the mode of an entry that is about to be published.
            if !isStrict { try parent.makeWritable(name, status) }
            let isWritable = status.kind == .file && (!isStrict || status.permissions & 0o200 != 0)
            let file = try isWritable ? parent.openForUpdate(name) : parent.openFile(name)
            if flock(file.number, LOCK_EX | LOCK_NB) != 0, isStrict || errno == EWOULDBLOCK {
                return nil
            }
            return try parent.loadStatus(name)?.inode == file.loadStatus().inode ? file : nil
        } catch {
            guard error.isNotFound else { throw error }
            return nil
        }
    }

    /// The name is predictable, so in a shared directory another user could have created it.
    private static func isOwned(_ name: [UInt8], in parent: Directory) -> Bool {
        var (entry, directory) = (stat(), stat())
        let (number, path) = (parent.file.number, RawPath(bytes: name).cString)
        guard fstatat(number, path, &entry, AT_SYMLINK_NOFOLLOW) == 0,
            fstat(number, &directory) == 0
        else { return false }
        // Some mounts report one owner for all files.
        return entry.st_uid == geteuid() || entry.st_uid == directory.st_uid
    }

    // MARK: Cleanup

    private static func ifAbandoned(
        _ name: [UInt8], in parent: Directory, _ body: () throws -> Void
    ) throws {
        guard isOwned(name, in: parent), let file = try lock(name, in: parent, isStrict: true)
        else { return }
        try withExtendedLifetime(file, body)
    }

    private static func removeAbandoned(in parent: Directory, notify: NoticeHandler) {
        do {
            let names = try parent.openNames()
            while let name = try names.next() {
                guard try isRemovable(name, in: parent) else { continue }
                try ifAbandoned(name, in: parent) { try parent.removeTree(name) }
            }
        } catch {
            notify("warning: cannot remove the partial output of an earlier download: \(error)")
        }
    }

    private static func isRemovable(_ name: [UInt8], in parent: Directory) throws -> Bool {
        guard name.starts(with: prefix), name.suffix(suffix.count).elementsEqual(suffix) else {
            return false
        }
        let tag = name.dropFirst(prefix.count).dropLast(suffix.count)
        guard tag.count >= 12, tag.allSatisfy({ isxdigit(Int32($0)) != 0 }) else { return false }
        if tag.count == tagDigitCount { return true }
        guard tag.count <= 16, let status = try parent.loadStatus(name) else { return false }
        return Int64(time(nil)) - status.changedSeconds > unlockedLifetimeSeconds
    }
}
