import Glibc

/// Keeps other users of the machine from reading stored data and secrets (RFC 0059).
package enum PrivateAccess {
    /// Standard output is a file that other users could read.
    package struct ExposedOutput: Error, CustomStringConvertible {
        let cause: IOError

        package var description: String {
            "\(cause); other users could read the secret, so redirect it to a file of your own, or "
                + "to one with mode 600"
        }
    }

    /// The permission bits of the group and of others.
    private static let shared: mode_t = 0o077

    /// Applies to everything that this process and its children create from now on.
    package static func restrictNewFiles() { umask(shared) }

    /// Call it before creating a secret that goes to standard output. Only a regular file changes.
    package static func restrictStandardOutput() throws(ExposedOutput) {
        var status = stat()
        // Writing reports an output that is closed.
        guard fstat(STDOUT_FILENO, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            status.st_mode & shared != 0
        else { return }
        guard fchmod(STDOUT_FILENO, status.st_mode & S_IRWXU) == 0 else {
            throw ExposedOutput(cause: .current("change the mode of", "standard output"))
        }
    }

    /// Closes an existing directory, and thereby everything in it, to other users.
    ///
    /// If it belongs to another user, as the root of a volume can, this process's own entries are
    /// closed instead. A sticky directory such as /tmp is meant to be shared, and is refused.
    package static func restrictDirectory(_ path: String) throws(IOError) {
        guard let status = try FileSystem.loadStatus(path), status.permissions & shared != 0 else {
            return
        }
        guard status.permissions & S_ISVTX == 0 else {
            throw IOError("change the mode of the sticky directory", path, .system(EPERM))
        }
        if try isOwn(path + "/.") || geteuid() == 0 { return try restrict(path, status) }
        for name in try Directory(path).loadNames() {
            let entry = path + "/" + String(decoding: name, as: UTF8.self)
            guard let status = try FileSystem.loadStatus(entry, followingLinks: false),
                status.kind != .symbolicLink, try isOwn(entry)
            else { continue }
            try restrict(entry, status)
        }
    }

    private static func isOwn(_ path: String) throws(IOError) -> Bool {
        var status = stat()
        guard lstat(path, &status) == 0 else { throw IOError.current("examine", path) }
        return status.st_uid == geteuid()
    }

    private static func restrict(_ path: String, _ status: FileStatus) throws(IOError) {
        guard chmod(path, status.permissions & ~shared) == 0 else {
            throw IOError.current("change the mode of", path)
        }
    }
}
