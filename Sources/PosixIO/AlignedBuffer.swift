/// Memory at an address that is a multiple of 4096, as direct I/O asks for.
///
/// The first use of a page is costly, so the data path uses `pooled(byteCount:)`. Such memory
/// returns to the pool with the last reference, and no user has to give it back.
///
/// `@unchecked Sendable`: raw memory that is handed from one owner to the next. Whoever holds the
/// buffer sees to it that nobody else writes to it meanwhile.
package final class AlignedBuffer: @unchecked Sendable {
    /// Valid as long as this object is.
    package let base: UnsafeMutableRawPointer
    package let byteCount: Int

    private let mapping: Mapping
    private let pool: MappingPool?

    /// Zeroed memory that goes back to the system when it is released.
    ///
    /// - Parameter byteCount: At least 1.
    package convenience init(byteCount: Int) {
        self.init(Mapping(byteCount: byteCount), byteCount: byteCount, pool: nil)
    }

    /// Memory with undefined content, reused if the pool has some of about this size.
    ///
    /// - Parameter byteCount: At least 1.
    package static func pooled(byteCount: Int, from pool: MappingPool = .shared) -> AlignedBuffer {
        AlignedBuffer(pool.take(atLeast: byteCount), byteCount: byteCount, pool: pool)
    }

    private init(_ mapping: Mapping, byteCount: Int, pool: MappingPool?) {
        base = mapping.base
        self.byteCount = byteCount
        self.mapping = mapping
        self.pool = pool
    }

    deinit { pool?.keep(mapping) }

    package var bytes: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: base, count: byteCount)
    }
}
