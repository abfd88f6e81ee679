import FileImport
import Glibc
import Multiformats
import PosixIO

/// The names of partial outputs, and the removal of abandoned ones.
///
/// On a shared file system, a lock may be visible only on its own machine. A hidden name therefore
/// includes the machine, and only that machine takes a free lock as proof that the output is unused.
struct PartialName {
    enum Lock {
        case held(FileDescriptor)
        /// The file system has no locks.
        case unsupported(FileDescriptor)
        /// Another process has the lock, or the entry is gone.
        case refused
    }

    /// Differs between any two running kernels, which are the scope of a lock.
    static let machine: [UInt8] = {
        var identity = [CChar](repeating: 0, count: 256)
        gethostname(&identity, identity.count - 1)
        // A process that cannot identify its kernel counts as a machine of its own.
        let boot = try? FileDescriptor("/proc/sys/kernel/random/boot_id", for: .read)
            .readAll(count: 36, at: 0)
        let bytes = identity.map(UInt8.init(bitPattern:)) + (boot ?? randomTag)
        return Array(((try? tag(of: bytes)) ?? randomTag).prefix(machineDigitCount))
    }()

    private static let prefix = Array(".ingest-".utf8)
    private static let suffix = Array(".partial".utf8)
    private static let ownerSuffix = Array(".owner".utf8)
    private static let tagDigitCount = 20
    private static let machineDigitCount = 12
    private static let staleSeconds: Int64 = 7 * 86_400

    /// `.ingest-TAG-MACHINE.partial`
    let hidden: [UInt8]
    /// `NAME.TAG.partial`, which any machine may continue.
    let resumable: [UInt8]

    /// The file that shows who is writing the resumable output.
    var owner: [UInt8] { resumable + Self.ownerSuffix }

    /// The names are derived from the content and the destination, so that a rerun finds them.
    init(of content: String, as finalName: [UInt8]?) throws {
        let tag = try Self.tag(of: Array("\(content)/".utf8) + (finalName ?? []))
        let stem = finalName.flatMap { $0.count <= 200 ? $0 : nil } ?? Array("ingest".utf8)
        hidden = Self.hidden(tag: tag)
        resumable = stem + [UInt8(ascii: ".")] + tag + Self.suffix
    }

    /// A hidden name that no other process uses.
    static var unique: [UInt8] { hidden(tag: randomTag) }

    /// The file that shows who is updating an entry, or for `nil`, the directory that has this file.
    static func updateOwner(of name: [UInt8]?) throws -> [UInt8] {
        try prefix + tag(of: Array("update/".utf8) + (name ?? [])) + suffix + ownerSuffix
    }

    static var randomTag: [UInt8] {
        let bytes = (0..<tagDigitCount / 2).map { _ in UInt8.random(in: 0...255) }
        return Array(Hexadecimal.text(bytes).utf8)
    }

    /// Whether a name is that of a partial output or its owner file, of any machine or release.
    static func isPartial(_ name: [UInt8]) -> Bool {
        let name = name.ends(with: ownerSuffix) ? Array(name.dropLast(ownerSuffix.count)) : name
        guard name.ends(with: suffix) else { return false }
        let stem = name.dropLast(suffix.count)
        let digitCount = stem.reversed().prefix { isxdigit(Int32($0)) != 0 }.count
        if name.starts(with: prefix) { return digitCount >= machineDigitCount }
        return digitCount == tagDigitCount && stem.dropLast(digitCount).last == UInt8(ascii: ".")
    }

    // MARK: Locking

    /// - Parameter isForWriting: Otherwise the entry may be about to be published, and keeps its mode.
    static func lock(_ name: [UInt8], in parent: Directory, isForWriting: Bool) throws -> Lock {
        guard let status = try parent.loadStatus(name), [.file, .directory].contains(status.kind)
        else { return .refused }
        do {
            if isForWriting { try parent.makeWritable(name, status) }
            let isWritable =
                status.kind == .file && (isForWriting || status.permissions & 0o200 != 0)
            let file = try isWritable ? parent.openForUpdate(name) : parent.openFile(name)
            guard flock(file.number, LOCK_EX | LOCK_NB) == 0 else {
                return errno == EWOULDBLOCK ? .refused : .unsupported(file)
            }
            let isSame = try parent.loadStatus(name)?.inode == file.loadStatus().inode
            return isSame ? .held(file) : .refused
        } catch {
            guard error.isNotFound else { throw error }
            return .refused
        }
    }

    /// The name is predictable, so in a shared directory another user could have created it.
    static func isOwned(_ name: [UInt8], in parent: Directory) -> Bool {
        var (entry, directory) = (stat(), stat())
        let (number, path) = (parent.file.number, RawPath(bytes: name).cString)
        guard fstatat(number, path, &entry, AT_SYMLINK_NOFOLLOW) == 0,
            fstat(number, &directory) == 0
        else { return false }
        // Some mounts report one owner for all files.
        return entry.st_uid == geteuid() || entry.st_uid == directory.st_uid
            || entry.st_uid == ownerOfNewFiles(in: parent)
    }

    /// Differs from this user where a mount maps users, as with NFS's `root_squash`.
    private static func ownerOfNewFiles(in parent: Directory) -> uid_t? {
        let name = unique
        // Without a probe, the entry counts as foreign. The next download removes a leftover one.
        guard (try? parent.createFile(name)) != nil else { return nil }
        defer { try? parent.remove(name, isDirectory: false) }
        var status = stat()
        return fstatat(
            parent.file.number, RawPath(bytes: name).cString, &status, AT_SYMLINK_NOFOLLOW) == 0
            ? status.st_uid : nil
    }

    /// Runs `body` with the lock of an entry, if no process on this machine has it.
    static func ifUnlocked(_ name: [UInt8], in parent: Directory, _ body: () throws -> Void) throws
    {
        guard isOwned(name, in: parent),
            case .held(let file) = try lock(name, in: parent, isForWriting: false)
        else { return }
        try withExtendedLifetime(file, body)
    }

    // MARK: Cleanup

    /// - Parameter own: An output of this process. Some file systems grant its lock a second time.
    static func removeAbandoned(
        in parent: Directory, sparing own: [UInt8] = [], notify: NoticeHandler
    ) {
        do {
            let names = try parent.openNames()
            while let name = try names.next() {
                if name != own { try removeIfAbandoned(name, in: parent, notify: notify) }
            }
        } catch {
            notify("warning: cannot remove the partial output of an earlier download: \(error)")
        }
    }

    /// Removes a hidden output that a process on this machine has left, and names an old one of another.
    static func removeIfAbandoned(_ name: [UInt8], in parent: Directory, notify: NoticeHandler)
        throws
    {
        guard name.starts(with: prefix), isPartial(name) else { return }
        guard let status = try parent.loadStatus(name) else { return }
        if name.ends(with: [UInt8(ascii: "-")] + machine + suffix) {
            // A symlink cannot be locked, and has this name only for a moment.
            if status.kind == .symbolicLink { return try parent.removeTree(name) }
            return try ifUnlocked(name, in: parent) { try parent.removeTree(name) }
        }
        guard Int64(time(nil)) - status.changedSeconds > staleSeconds else { return }
        notify(
            "warning: \(parent.shown(name)) is partial output from over a week ago; delete it "
                + "unless that download is still running")
    }

    private static func hidden(tag: [UInt8]) -> [UInt8] {
        prefix + tag + [UInt8(ascii: "-")] + machine + suffix
    }

    private static func tag(of identity: [UInt8]) throws -> [UInt8] {
        let digest = try identity.withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        return Array(Hexadecimal.text(digest).utf8.prefix(tagDigitCount))
    }
}

extension [UInt8] {
    fileprivate func ends(with end: [UInt8]) -> Bool { suffix(end.count).elementsEqual(end) }
}
