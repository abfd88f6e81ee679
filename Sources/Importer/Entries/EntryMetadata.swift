/// A modification time as UnixFS stores it.
package struct UnixFSTime: Sendable, Equatable {
    /// Seconds since 1970, negative before.
    package var seconds: Int64
    /// 0 to 999,999,999.
    package var nanoseconds: UInt32

    package init(seconds: Int64, nanoseconds: UInt32 = 0) {
        self.seconds = seconds
        self.nanoseconds = nanoseconds
    }

    /// The first instant of year 1, which the reference implementation takes for "no time".
    static let absent = UnixFSTime(seconds: -62_135_596_800)
}

/// What the source of an entry said about it. Whether it is stored is up to the options.
package struct EntryMetadata: Sendable, Equatable {
    /// Permission bits, `07777` at most; `nil` if the source gave none.
    package var mode: UInt32?
    package var mtime: UnixFSTime?

    package init(mode: UInt32? = nil, mtime: UnixFSTime? = nil) {
        self.mode = mode
        self.mtime = mtime
    }

    package static let none = EntryMetadata()

    package var isEmpty: Bool { mode == nil && mtime == nil }
}
