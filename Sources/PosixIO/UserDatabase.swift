import Glibc

/// The machine's users and groups. A look-up can ask a directory service, and thus block.
package enum UserDatabase {
    private static let entryByteLimit = 64 << 10

    /// The primary and supplementary groups of a user; none for an ID without an entry.
    package static func loadGroups(of user: uid_t) throws(IOError) -> [gid_t] {
        let strings = UnsafeMutablePointer<CChar>.allocate(capacity: entryByteLimit)
        defer { strings.deallocate() }
        var entry = passwd()
        var found: UnsafeMutablePointer<passwd>?
        let code = getpwuid_r(user, &entry, strings, entryByteLimit, &found)
        guard code == 0 || code == ENOENT else {
            throw IOError("look up", "the user \(user)", .system(code))
        }
        guard found != nil else { return [] }
        var count: Int32 = 32
        while true {
            var groups = [gid_t](repeating: 0, count: Int(count))
            // If they do not fit, it sets `count` to their number.
            if getgrouplist(entry.pw_name, entry.pw_gid, &groups, &count) >= 0 {
                return Array(groups.prefix(Int(count)))
            }
            guard count > groups.count else {
                throw IOError.current("look up", "the groups of the user \(user)")
            }
        }
    }
}
