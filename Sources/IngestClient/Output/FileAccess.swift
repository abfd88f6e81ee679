import CFileSystems
import Glibc
import PosixIO

/// Who may use a local file. Its replacement keeps that, as far as this process may set it.
struct FileAccess: Sendable {
    private static let posixACL = "system.posix_acl_access"
    private static let nfsACL = "system.nfs4_acl"
    /// The file system has no such attribute, or this user may not change it.
    private static let refusals = [EPERM, EACCES, EINVAL, ENODATA, EOPNOTSUPP, ENOSYS]

    private let user: uid_t
    private let group: gid_t
    private let permissions: mode_t
    private var acls: [String: [UInt8]] = [:]

    init(_ file: FileDescriptor) throws {
        var status = stat()
        guard fstat(file.number, &status) == 0 else { throw IOError.current("examine", file.path) }
        (user, group, permissions) = (status.st_uid, status.st_gid, status.st_mode & 0o777)
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        for name in [Self.posixACL, Self.nfsACL] {
            let count = fgetxattr(file.number, name, &buffer, buffer.count)
            if try Self.succeeded(count, file) { acls[name] = Array(buffer[..<count]) }
        }
    }

    /// Keeps the replacement private while it is written.
    func conceal(_ file: FileDescriptor) throws {
        try Self.succeeded(fchmod(file.number, 0o600), file)
    }

    func apply(to file: FileDescriptor) throws {
        let hasGroup =
            try Self.succeeded(fchown(file.number, user, group), file)
            || Self.succeeded(fchown(file.number, .max, group), file)
        // The directory may have given the new file a default ACL.
        try Self.succeeded(fremovexattr(file.number, Self.posixACL), file)
        try Self.succeeded(fchmod(file.number, permissions), file)
        var isComplete = hasGroup
        for (name, value) in acls
        where try !Self.succeeded(fsetxattr(file.number, name, value, value.count, 0), file) {
            isComplete = false
        }
        guard !isComplete else { return }
        // The group's bits now apply to other users, who get no more than everyone had.
        let allowed: mode_t = 0o707 | (permissions & 0o7) << 3
        try Self.succeeded(fchmod(file.number, permissions & allowed), file)
    }

    @discardableResult
    private static func succeeded(_ result: some BinaryInteger, _ file: FileDescriptor) throws
        -> Bool
    {
        let code = errno
        guard result < 0 else { return true }
        guard refusals.contains(code) else {
            throw IOError("keep the permissions of", file.path, .system(code))
        }
        return false
    }
}
