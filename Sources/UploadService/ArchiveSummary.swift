import Multiformats

/// What the CARs of an upload contained.
package struct ArchiveSummary: Sendable {
    /// The roots after the first. Each gets a pin that shares the shards of the first.
    package internal(set) var otherRoots: [CID] = []
    /// Sections that this process received, including duplicates.
    package internal(set) var blockCount = 0
    package internal(set) var blockByteCount = 0
    /// Whether there may be blocks that the first root does not reach.
    var hasUnreachableBlocks = false
    /// Set if the root is a directory with one entry.
    var onlyEntryName: [UInt8]?
}
