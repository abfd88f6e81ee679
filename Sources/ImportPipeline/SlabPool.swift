import Multiformats
import PosixIO

/// Limits the input that all imports hold while it waits for hashing.
///
/// The memory is counted in units of `unitByteCount`. Each import owns two units, so it always makes
/// progress. Spares let it keep more workers busy, and fill the SHA-256 lanes with large blocks.
package struct SlabPool: Sendable {
    /// A carried-over tail and a whole chunk of the largest size fit together.
    package static let unitByteCount = 2 * BatchSHA256.usualBatchByteCount
    /// Sixteen blocks of 1 MiB.
    package static let wideUnitCount = 4

    let spares: Quota

    /// - Parameter spareCount: Units beyond the two that each import owns.
    package init(spareCount: Int) { spares = Quota(spareCount) }

    /// The size of a slab that needs no spares: a whole unit if two chunks, or enough chunks for the
    /// lanes of SHA-256, need more than half of it.
    static func narrowByteCount(maximumChunkByteCount: Int, laneCount: Int) -> Int {
        guard maximumChunkByteCount <= unitByteCount / 4 else { return unitByteCount }
        return BatchSHA256.batchByteCount(
            blockByteCount: maximumChunkByteCount, laneCount: laneCount)
    }

    /// The units that hold a block for every lane: 2 or 4, as the memory pool rounds them.
    ///
    /// - Returns: `nil` if one unit is enough, or if the blocks are too large.
    package static func wideUnitCount(blockByteCount: Int, laneCount: Int) -> Int? {
        let byteCount = blockByteCount * laneCount
        guard byteCount > unitByteCount else { return nil }
        return [2, wideUnitCount].first { $0 * unitByteCount >= byteCount }
    }
}
