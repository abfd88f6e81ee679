import Multiformats
import PosixIO

/// The input buffers of all imports. An import owns two; more are hashed while it fills the next.
package typealias SlabPool = BufferPool<Slab>

extension SlabPool {
    /// The part of a slab that most imports use. See `usableByteCount` for the exceptions.
    static var usualByteCount: Int { BatchSHA256.usualBatchByteCount }
    /// A carried-over tail and a whole chunk of the largest size fit together.
    static var slabByteCount: Int { 2 * usualByteCount }

    /// How much of a slab is filled before it is hashed: all of it if two chunks, or enough chunks
    /// for the lanes of SHA-256, need more than the usual part.
    static func usableByteCount(maximumChunkByteCount: Int, laneCount: Int) -> Int {
        guard maximumChunkByteCount <= usualByteCount / 2 else { return slabByteCount }
        return BatchSHA256.batchByteCount(
            blockByteCount: maximumChunkByteCount, laneCount: laneCount)
    }

    /// - Parameter spareCount: Slabs beyond the two that each import owns.
    package convenience init(spareCount: Int) {
        self.init(spareCount: spareCount) { Slab(byteCount: Self.slabByteCount) }
    }
}
