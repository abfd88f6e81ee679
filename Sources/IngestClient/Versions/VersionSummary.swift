import Multiformats

/// How an upload differs from its base.
package struct VersionSummary: Equatable, Sendable {
    /// Regular files, compared by path and CID.
    package struct FileCounts: Equatable, Sendable {
        package var new = 0
        package var changed = 0
        package var unchanged = 0
        /// `nil` if the number of files in the base is unknown.
        package var removed: Int?
    }

    package let base: CID
    /// `nil` for a pipe, an archive or a CAR file.
    package var files: FileCounts?
    package var sentByteCount: UInt64
    /// The bytes of new blocks, before replication or parity.
    package var storedByteCount: UInt64
    package var reusedByteCount: UInt64
}
