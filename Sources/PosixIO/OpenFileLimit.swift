import Glibc

/// How many files and connections this process may have open.
package enum OpenFileLimit {
    package static var current: Int { sysconf(Int32(_SC_OPEN_MAX)) }

    /// Raises it to what the system allows. Where that is not possible, it stays.
    package static func raise() {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    }
}
