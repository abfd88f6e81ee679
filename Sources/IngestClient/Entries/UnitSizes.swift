/// The sizes by which a download cuts a tree into units (RFC 0044).
struct UnitSizes: Sendable {
    /// The longest range of a file. It fills the 16 lanes of AVX-512 with blocks of 1 MiB.
    var range = 16 << 20
    /// The largest entry that is downloaded before its type is known.
    var subtree = 4 << 20
    /// The entries of a directory that are read from its archive and written together.
    var batch = 8 << 20
    /// A directory whose entries are smaller on average is downloaded as one archive.
    var smallEntry = 256 << 10
}
