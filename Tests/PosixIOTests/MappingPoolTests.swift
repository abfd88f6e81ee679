import PosixIO
import Testing

/// New mappings are zeroed, so a mark in the first byte identifies reused memory.
struct MappingPoolTests {
    private static let byteCount = 100_000
    private static let capacity = MappingPool.capacity(for: byteCount)

    @Test func memoryIsReusedOnlyAfterItsBufferIsReleased() {
        let pool = MappingPool(idleByteLimit: 1 << 20)
        do {
            let first = take(from: pool, marking: 1)
            withExtendedLifetime(first) { #expect(pool.idleByteCount == 0) }
        }
        #expect(pool.idleByteCount == Self.capacity)
        #expect(marks(of: 2, from: pool) == [1, 0])
    }

    @Test func theIdleLimitEvictsTheLeastRecentlyUsed() {
        let pool = MappingPool(idleByteLimit: 2 * Self.capacity)
        var buffers = (1...4).map { take(from: pool, marking: $0) }
        while !buffers.isEmpty { buffers.removeFirst() }
        #expect(pool.idleByteCount == 2 * Self.capacity)
        #expect(marks(of: 3, from: pool) == [4, 3, 0])
    }

    @Test func aBufferOfAnotherSizeClassLeavesIdleMemoryAlone() {
        let pool = MappingPool(idleByteLimit: 1 << 20)
        _ = take(from: pool, marking: 1)
        let large = AlignedBuffer.pooled(byteCount: Self.capacity + 1, from: pool)
        withExtendedLifetime(large) { #expect(pool.idleByteCount == Self.capacity) }
    }

    @Test func newMemoryReplacesIdleMemoryOfAnotherSizeInAFullPool() {
        let pool = MappingPool(idleByteLimit: 4 * Self.capacity)
        _ = marks(of: 4, from: pool)
        let large = AlignedBuffer.pooled(byteCount: Self.capacity + 1, from: pool)
        withExtendedLifetime(large) { #expect(pool.idleByteCount == 2 * Self.capacity) }
    }

    @Test(arguments: [1, 80 << 10, (80 << 10) + 1, (2 << 20) + 8192, 5 << 20])
    func aBufferIsAlignedAndWritableToItsEnd(byteCount: Int) {
        let buffer = AlignedBuffer.pooled(byteCount: byteCount, from: MappingPool(idleByteLimit: 0))
        withExtendedLifetime(buffer) {
            buffer.bytes[byteCount - 1] = 1
            #expect(buffer.bytes.count == byteCount)
            #expect(Int(bitPattern: buffer.base).isMultiple(of: 4096))
        }
    }

    private func take(from pool: MappingPool, marking mark: UInt8) -> AlignedBuffer {
        let buffer = AlignedBuffer.pooled(byteCount: Self.byteCount, from: pool)
        buffer.bytes[0] = mark
        return buffer
    }

    private func marks(of count: Int, from pool: MappingPool) -> [UInt8] {
        let buffers = (0..<count).map { _ in
            AlignedBuffer.pooled(byteCount: Self.byteCount, from: pool)
        }
        return withExtendedLifetime(buffers) { buffers.map { $0.bytes[0] } }
    }
}
