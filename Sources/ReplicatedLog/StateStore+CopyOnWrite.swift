import CFileSystems
import Glibc
import PosixIO

extension StateStore {
    /// Creates SQLite's log and its index so that Btrfs overwrites them in place.
    ///
    /// The index is mapped into memory, where a write that finds no space for a copy ends the process
    /// with SIGBUS. Only an empty file accepts the flag, and a clean stop removes both files.
    ///
    /// - Returns: Why the file system has refused the flag, as zoned Btrfs does. The files work anyway.
    static func createSideFilesInPlace(of path: String) throws(IOError) -> String? {
        let directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
        guard cfs_is_btrfs(directory) != 0 else { return nil }
        var refusal: String?
        for side in [path + "-shm", path + "-wal"] {
            let number = Glibc.open(side, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            if number < 0, errno == EEXIST { continue }
            guard number >= 0 else { throw IOError.current("create", side) }
            defer { _ = Glibc.close(number) }
            // A file that has inherited compression refuses the flag until that is cleared.
            for var flags in [0, FS_NOCOW_FL] {
                guard ioctl(number, cfs_set_flags(), &flags) == 0 else {
                    refusal = String(cString: strerror(errno))
                    break
                }
            }
        }
        return refusal
    }
}
