import Multiformats

/// The root of a file that an earlier import with the same options produced.
package struct HashedFile: Equatable, Sendable {
    package let cid: CID
    /// The total length of the file's blocks (Tsize).
    package let cumulativeByteCount: UInt64
    package let fileByteCount: UInt64

    package init(cid: CID, cumulativeByteCount: UInt64, fileByteCount: UInt64) {
        self.cid = cid
        self.cumulativeByteCount = cumulativeByteCount
        self.fileByteCount = fileByteCount
    }
}
