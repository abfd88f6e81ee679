import Glibc
import PosixIO

/// The user and group of a file. A command that root runs must leave files that the daemon can use.
struct FileOwner: Equatable {
    private let user: uid_t
    private let group: gid_t

    init(of path: String) throws(IOError) {
        var status = stat()
        guard stat(path, &status) == 0 else { throw IOError("examine", path, .system(errno)) }
        (user, group) = (status.st_uid, status.st_gid)
    }

    /// Whether a file that this process creates has this owner, at least after `assign`.
    var isAssignable: Bool { geteuid() == 0 || user == geteuid() && group == getegid() }

    /// Does nothing unless root runs this process. It follows no symbolic link.
    func assign(_ path: String, recursively: Bool = false) throws(IOError) {
        guard geteuid() == 0, user != 0 || group != 0 else { return }
        if recursively, try FileSystem.loadStatus(path, followingLinks: false)?.kind == .directory {
            for name in try FileSystem.loadNames(ifPresent: path) where name != "lost+found" {
                try assign(path + "/" + name, recursively: true)
            }
        }
        guard lchown(path, user, group) == 0 else {
            throw IOError("change the owner of", path, .system(errno))
        }
    }
}
