import CFileSystems
import Glibc
import Importer
import PosixIO

/// Making things in an open directory. Names are single components, checked by the caller; nothing
/// here follows a symlink.
extension Directory {
    /// Makes a file that must not exist yet, with the process's default permissions.
    func createFile(_ name: [UInt8]) throws(IOError) -> FileDescriptor {
        let number = withName(name) {
            openat(file.number, $0, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0o666)
        }
        guard number >= 0 else { throw IOError.current("create", shown(name)) }
        return FileDescriptor(owning: number, path: shown(name))
    }

    func createDirectory(_ name: [UInt8]) throws(IOError) {
        try check(withName(name) { mkdirat(file.number, $0, 0o777) }, "create directory", name)
    }

    func createSymlink(_ name: [UInt8], target: [UInt8]) throws(IOError) {
        guard !target.contains(0) else {
            throw IOError("create symlink", shown(name), .system(EINVAL))
        }
        let result = withName(name) { name in
            withName(target) { symlinkat($0, file.number, name) }
        }
        try check(result, "create symlink", name)
    }

    /// Opens an existing file for reading and writing.
    func openForUpdate(_ name: [UInt8]) throws(IOError) -> FileDescriptor {
        let number = withName(name) { openat(file.number, $0, O_RDWR | O_NOFOLLOW | O_CLOEXEC) }
        guard number >= 0 else { throw IOError.current("open", shown(name)) }
        return FileDescriptor(owning: number, path: shown(name))
    }

    /// Opens a file for reading, even if its stored mode denies that to its owner.
    func openToVerify(_ name: [UInt8], _ status: FileStatus) throws(IOError) -> FileDescriptor {
        do {
            return try openFile(name)
        } catch {
            guard error.code == EACCES, status.permissions & 0o400 == 0 else { throw error }
        }
        try setPermissions(status.permissions | 0o400, of: name)
        let file = Result { () throws(IOError) in try openFile(name) }
        try setPermissions(status.permissions, of: name)
        return try file.get()
    }

    /// Gives the owner access to a file or directory whose stored mode denies it.
    func makeWritable(_ name: [UInt8], _ status: FileStatus) throws(IOError) {
        let needed: UInt32 = status.kind == .directory ? 0o700 : 0o600
        guard status.permissions & needed != needed else { return }
        try setPermissions(status.permissions | needed, of: name)
    }

    /// Opens a directory further down, one name at a time.
    func openDirectory(path: some Sequence<[UInt8]>) throws -> Directory {
        try path.reduce(self) { try $0.openDirectory($1) }
    }

    /// Whether entries that are made here can be renamed into `other`, and get the group that they
    /// would get there.
    func canStageEntries(for other: Directory) throws(IOError) -> Bool {
        // Renaming "." always fails, but Linux compares the mounts first.
        guard renameat(file.number, ".", other.file.number, ".") != 0, errno != EXDEV else {
            return false
        }
        // Within a mount, no rename leaves a Btrfs subvolume or enters another quota project.
        guard try file.loadStatus().device == other.file.loadStatus().device,
            inheritedProject == other.inheritedProject
        else { return false }
        return try loadInheritedGroup() == other.loadInheritedGroup()
    }

    /// `nil` also where the file system has no projects.
    private var inheritedProject: UInt32? {
        var attributes = fsxattr()
        guard ioctl(file.number, cfs_get_extended_flags(), &attributes) == 0 else { return nil }
        return attributes.fsx_xflags & UInt32(FS_XFLAG_PROJINHERIT) == 0
            ? nil : attributes.fsx_projid
    }

    private func loadInheritedGroup() throws(IOError) -> gid_t? {
        var status = stat()
        guard fstat(file.number, &status) == 0 else { throw IOError.current("examine", file.path) }
        return status.st_mode & S_ISGID == 0 ? nil : status.st_gid
    }

    /// Sets the stored attributes. An inherited setgid bit stays, as with chmod(1).
    func apply(_ metadata: EntryMetadata) throws(IOError) {
        if let mode = metadata.mode {
            try file.setPermissions(mode & 0o777 | file.loadStatus().permissions & S_ISGID)
        }
        try file.apply(EntryMetadata(mtime: metadata.mtime))
    }

    /// Moves all entries into `target`. Directories are merged, and nothing is replaced.
    func moveEntries(into target: Directory, _ sync: OutputSync) throws {
        try drain { name in
            guard let status = try loadStatus(name), status.kind == .directory else {
                return try rename(name, to: name, in: target)
            }
            // A directory needs write permission to change its parent.
            try makeWritable(name, status)
            if try target.loadStatus(name)?.kind == .directory {
                try openDirectory(name).moveEntries(into: target.openDirectory(name), sync)
                return try removeTree(name)
            }
            try rename(name, to: name, in: target)
            if status.permissions & 0o700 != 0o700 {
                try target.setPermissions(status.permissions, of: name)
            }
        }
        try sync.add(target.file)
    }

    var isEmpty: Bool {
        get throws(IOError) { try openNames().next() == nil }
    }

    /// Fails now if this directory would refuse a new entry later.
    func checkCanCreate(_ name: [UInt8]) throws(IOError) {
        try check(faccessat(file.number, ".", W_OK | X_OK, AT_EACCESS), "create", name)
    }

    func checkIsFree(_ name: [UInt8]) throws {
        guard try loadStatus(name) == nil else { throw NameTaken(path: shown(name)) }
    }

    func checkIsReplaceable(_ name: [UInt8], _ status: FileStatus) throws {
        if status.kind == .other { throw SpecialFileInTheWay(path: shown(name)) }
    }

    /// Gives an entry another name, which must be free.
    func rename(_ name: [UInt8], to newName: [UInt8], in target: Directory) throws {
        try target.checkIsFree(newName)
        try rename(name, over: newName, in: target)
    }

    /// Gives an entry the name of another, which is removed unless it is a directory with entries.
    ///
    /// The name is briefly unused if only one of the two is a directory.
    func replace(_ oldName: [UInt8], with name: [UInt8], isDirectory: Bool) throws {
        if let old = try loadStatus(oldName), (old.kind == .directory) != isDirectory {
            try remove(oldName, isDirectory: old.kind == .directory)
        }
        try rename(name, over: oldName, in: self)
    }

    /// Removes a file, a symlink or an empty directory.
    func remove(_ name: [UInt8], isDirectory: Bool) throws(IOError) {
        let flags = isDirectory ? AT_REMOVEDIR : 0
        do {
            try check(withName(name) { unlinkat(file.number, $0, flags) }, "remove", name)
        } catch {
            // Only the message depends on this listing.
            guard error.code == ENOTEMPTY, let left = try? openDirectory(name).openNames().next()
            else { throw error }
            let cause =
                left.starts(with: ".nfs".utf8) ? ", a deleted file that a process has open" : ""
            throw IOError(
                "remove",
                "\(shown(name)) (it has \(String(decoding: left, as: UTF8.self))\(cause))",
                .system(ENOTEMPTY))
        }
    }

    private func rename(_ name: [UInt8], over newName: [UInt8], in target: Directory) throws {
        let result = withName(name) { old in
            withName(newName) { renameat(file.number, old, target.file.number, $0) }
        }
        try check(result, "rename to \(target.shown(newName))", name)
    }

    /// Sets the modification time of an entry itself.
    func setModified(_ time: UnixFSTime, of name: [UInt8]) throws(IOError) {
        var times = time.timespecs
        try check(
            withName(name) { utimensat(file.number, $0, &times, AT_SYMLINK_NOFOLLOW) },
            "set the time of", name)
    }

    /// Removes an entry and, if it is a directory, all that is in it.
    func removeTree(_ name: [UInt8]) throws {
        guard let status = try loadStatus(name) else { return }
        guard status.kind == .directory else { return try remove(name, isDirectory: false) }
        try makeWritable(name, status)
        let directory = try openDirectory(name)
        try directory.drain(directory.removeTree)
        try remove(name, isDirectory: true)
    }

    /// Calls `remove`, which must take the entry out of this directory, until none is left.
    ///
    /// Some file systems skip names in a listing that is read during changes, so it is read in
    /// batches, each from the start.
    private func drain(_ remove: ([UInt8]) throws -> Void) throws {
        var previous: [[UInt8]] = []
        while true {
            var batch: [[UInt8]] = []
            let names = try openNames()
            while batch.count < 1 << 16, let name = try names.next() { batch.append(name) }
            if batch.isEmpty { return }
            // A mount may list names that it cannot look up.
            guard batch != previous else { throw IOError("empty", file.path, .system(ENOTEMPTY)) }
            for name in batch { try remove(name) }
            previous = batch
        }
    }

    private func setPermissions(_ permissions: UInt32, of name: [UInt8]) throws(IOError) {
        let result = withName(name) { fchmodat(file.number, $0, permissions, 0) }
        try check(result, "set the mode of", name)
    }

    private func check(
        _ result: Int32, _ operation: String, _ name: [UInt8]
    ) throws(IOError) {
        guard result == 0 else { throw IOError.current(operation, shown(name)) }
    }

    private func withName<Result>(
        _ name: [UInt8], _ body: (UnsafePointer<CChar>) -> Result
    ) -> Result {
        precondition(!name.contains(0), "a file name holds no NUL")
        return (name.map(CChar.init(bitPattern:)) + [0]).withUnsafeBufferPointer {
            body($0.baseAddress!)
        }
    }

    func shown(_ name: [UInt8]) -> String {
        "\(file.path)/\(String(decoding: name, as: UTF8.self))"
    }
}

/// Something is where a new thing should go.
struct NameTaken: Error, CustomStringConvertible {
    let path: String

    var description: String {
        "\(path) already exists; replace what differs with --update, remove it, or choose another "
            + "destination with -o"
    }
}

extension FileDescriptor {
    /// Sets what a UnixFS node says of the file. Bits that would give its user another identity
    /// are not taken over from strangers.
    func apply(_ metadata: EntryMetadata) throws(IOError) {
        if let mode = metadata.mode { try setPermissions(mode & 0o777) }
        if let mtime = metadata.mtime {
            var times = mtime.timespecs
            guard futimens(number, &times) == 0 else {
                throw IOError.current("set the time of", path)
            }
        }
    }

    func setPermissions(_ permissions: UInt32) throws(IOError) {
        guard fchmod(number, permissions) == 0 else {
            throw IOError.current("set the mode of", path)
        }
    }
}

extension EntryMetadata {
    /// Whether an entry has these attributes, as far as its file system can store them.
    func matches(_ status: FileStatus) -> Bool {
        if let mode, status.kind != .symbolicLink, mode & 0o777 != status.permissions & 0o777 {
            return false
        }
        guard let mtime else { return true }
        // FAT has only even seconds. Elsewhere, a whole second less may be another version's time.
        let isCoarse =
            mtime.nanoseconds != 0 || status.changedNanoseconds.isMultiple(of: 10_000_000)
        if isCoarse, status.modifiedNanoseconds == 0, status.modifiedSeconds == mtime.seconds & ~1 {
            return true
        }
        let resolutions: [UInt32] = [1, 100, 1000, 1_000_000, 10_000_000, 1_000_000_000]
        return mtime.seconds == status.modifiedSeconds
            && resolutions.contains { mtime.nanoseconds / $0 * $0 == status.modifiedNanoseconds }
    }
}

extension UnixFSTime {
    /// For utimensat(2): leaves the time of access as it is.
    fileprivate var timespecs: [timespec] {
        let omit = (1 << 30) - 2  // UTIME_OMIT
        return [
            timespec(tv_sec: 0, tv_nsec: omit),
            timespec(tv_sec: Int(seconds), tv_nsec: Int(nanoseconds)),
        ]
    }
}
