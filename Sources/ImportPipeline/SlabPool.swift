import PosixIO

/// Limits the input that all imports hold while it waits for hashing.
///
/// The memory is counted in units of `unitByteCount`. Each import owns some units, so it always makes
/// progress. Spares let it keep more threads busy, and wait for full lanes with large blocks.
package struct SlabPool: Sendable {
    /// Slabs of this size reuse the memory of shard segments.
    package static let unitByteCount = 2 << 20

    let spares: Quota

    /// - Parameter spareCount: Units beyond those that each import owns.
    package init(spareCount: Int) { spares = Quota(spareCount) }
}
