import Multiformats

/// Also provides archives.
protocol BlockSupply: BlockListSupply {
    /// Opens the blocks below `cid`, beginning with its own, in depth-first order.
    ///
    /// - Parameter byteCount: The expected length.
    /// - Returns: `nil` if the blocks must be requested one by one, which reports the cause.
    func openArchive(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) async throws
        -> (any SectionStream)?
}

/// Which blocks an archive has.
enum ArchiveExtent: Sendable {
    case subtree
    /// A block that occurs again is sent again, so that a reader need not keep it.
    case subtreeWithDuplicates
    /// Those for these bytes of a file.
    case range(Range<Int>)
}

protocol SectionStream {
    /// The sections that have arrived, which may be none. `nil` at the end, which may be early.
    mutating func next() async throws -> [CARReader.Section]?
}
