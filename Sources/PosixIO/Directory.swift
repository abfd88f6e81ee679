import CShims
import Glibc

/// An open directory whose entries are reached by name, as bytes: names need not be UTF-8, and a
/// directory that is moved meanwhile stays the one that was opened.
package final class Directory: Sendable {
    /// The working directory. Its methods accept relative and absolute paths as names.
    package static let current = Directory(FileDescriptor(owning: AT_FDCWD, path: "."))

    package let file: FileDescriptor

    package init(_ path: String) throws(IOError) {
        let number = DiskSeam.call(.lookUp, path) { open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
        guard number >= 0 else { throw IOError.current("open directory", path) }
        file = FileDescriptor(owning: number, path: path)
    }

    private init(_ file: FileDescriptor) { self.file = file }

    /// Names of all entries but `.` and `..`, in the order of their bytes.
    package func loadNames() throws(IOError) -> [[UInt8]] {
        let listing = try openNames()
        var names: [[UInt8]] = []
        while let name = try listing.next() { names.append(name) }
        return names.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// The same names in no particular order, without holding them in memory.
    package func openNames() throws(IOError) -> DirectoryNames { try DirectoryNames(file) }

    /// Status of an entry; `nil` if there is none.
    ///
    /// - Parameters:
    ///   - followingLinks: Describe the target of a symbolic link instead of the link.
    ///   - isFresh: Bypasses the attribute cache of a network file system, as opening the file
    ///     would. A status that replaces a read needs this.
    package func loadStatus(
        _ name: [UInt8], followingLinks: Bool = false, isFresh: Bool = false
    ) throws(IOError) -> FileStatus? {
        var status = stat()
        let flags = followingLinks ? 0 : AT_SYMLINK_NOFOLLOW
        let result = DiskSeam.call(.lookUp, file.path) {
            withPath(name) {
                isFresh
                    ? cshims_fresh_status(file.number, $0, &status, flags)
                    : fstatat(file.number, $0, &status, flags)
            }
        }
        guard result == 0 else {
            let error = IOError.current("examine", display(name))
            if error.isNotFound { return nil }
            throw error
        }
        return FileStatus(status)
    }

    /// When an entry was created; `nil` if the file system does not record that, or the entry is gone.
    package func birthTime(of name: [UInt8], followingLinks: Bool) -> timespec? {
        var time = timespec()
        let flags = followingLinks ? 0 : AT_SYMLINK_NOFOLLOW
        let result = DiskSeam.call(.lookUp, file.path) {
            withPath(name) { cshims_birth_time(file.number, $0, flags, &time) }
        }
        return result == 0 ? time : nil
    }

    /// Whether this is the empty directory that a Btrfs snapshot has in place of a nested subvolume.
    package func isOmittedSubvolume(_ status: FileStatus) -> Bool {
        status.inode == 2 && cshims_is_on_btrfs(file.number) != 0
    }

    /// Opens a file for reading.
    ///
    /// - Parameter followingLinks: Otherwise a symbolic link is an error (ELOOP).
    package func openFile(
        _ name: [UInt8], followingLinks: Bool = false
    ) throws(IOError) -> FileDescriptor {
        // O_NONBLOCK: a FIFO that nobody writes to must not stop us; files do not mind.
        let flags =
            O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK | (followingLinks ? 0 : O_NOFOLLOW)
        let number = repeatingInterrupted { withPath(name) { openat(file.number, $0, flags) } }
        guard number >= 0 else { throw IOError.current("open", display(name)) }
        return FileDescriptor(owning: number, path: display(name))
    }

    /// Opens a directory in this one.
    ///
    /// - Parameter followingLinks: Otherwise a symbolic link is an error (ENOTDIR or ELOOP).
    package func openDirectory(
        _ name: [UInt8], followingLinks: Bool = false
    ) throws(IOError) -> Directory {
        let flags = O_RDONLY | O_CLOEXEC | O_DIRECTORY | (followingLinks ? 0 : O_NOFOLLOW)
        let number = repeatingInterrupted { withPath(name) { openat(file.number, $0, flags) } }
        guard number >= 0 else { throw IOError.current("open directory", display(name)) }
        return Directory(FileDescriptor(owning: number, path: display(name)))
    }

    /// What a symbolic link says.
    package func loadLinkTarget(_ name: [UInt8]) throws(IOError) -> [UInt8] {
        var target = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let count = target.withUnsafeMutableBytes { bytes in
            let room = bytes.assumingMemoryBound(to: CChar.self)
            return withPath(name) { readlinkat(file.number, $0, room.baseAddress!, room.count) }
        }
        guard count >= 0 else { throw IOError.current("read link", display(name)) }
        return Array(target[..<count])
    }

    private func withPath<Result>(
        _ name: [UInt8], _ body: (UnsafePointer<CChar>) -> Result
    ) -> Result {
        precondition(!name.contains(0), "a file name holds no NUL")
        return (name.map(CChar.init(bitPattern:)) + [0]).withUnsafeBufferPointer {
            body($0.baseAddress!)
        }
    }

    private func display(_ name: [UInt8]) -> String {
        let text = String(decoding: name, as: UTF8.self)
        return file.number == AT_FDCWD ? text : "\(file.path == "/" ? "" : file.path)/\(text)"
    }
}
