import NIOCore
import PosixIO
import ShardStorage
import SharedBuffers
import Testing

struct SharedByteBufferTests {
    private let pool = MappingPool(idleByteLimit: 1 << 20)

    @Test func sharingDoesNotCopy() {
        let buffer = makeBuffer()
        let shared = ByteBuffer(sharing: buffer, byteCount: 100)
        #expect(Array(buffer: shared) == Array(0..<100))
        #expect(shared.withUnsafeReadableBytes { $0.baseAddress == UnsafeRawPointer(buffer.base) })
    }

    @Test func memoryReturnsToThePoolWithTheLastSlice() throws {
        var slices: [ByteBuffer] = []
        do {
            let buffer = makeBuffer()
            for start in [0, 10] {
                let shared = ByteBuffer(sharing: buffer, byteCount: 100)
                slices += try [start, 50].map { try #require(shared.getSlice(at: $0, length: 5)) }
            }
        }
        while !slices.isEmpty {
            #expect(pool.idleByteCount == 0)
            slices.removeLast()
        }
        #expect(pool.idleByteCount == MappingPool.capacity(for: 100))
    }

    @Test func mutatingACopyLeavesTheSharedMemoryUnchanged() {
        let shared = ByteBuffer(sharing: makeBuffer(), byteCount: 100)
        var copy = shared
        copy.setInteger(UInt8(255), at: 0)
        copy.writeRepeatingByte(7, count: 1000)
        #expect(Array(buffer: copy) == [255] + Array(1..<100) + Array(repeating: 7, count: 1000))
        #expect(Array(buffer: shared) == Array(0..<100))
    }

    @Test func growingTheOnlyReferenceMovesItOutOfThePool() {
        var shared = ByteBuffer(sharing: makeBuffer(), byteCount: 100)
        shared.writeInteger(UInt8(100))
        #expect(pool.idleByteCount == MappingPool.capacity(for: 100))
        #expect(Array(buffer: shared) == Array(0...100))
    }

    private func makeBuffer() -> AlignedBuffer {
        let buffer = AlignedBuffer.pooled(byteCount: 100, from: pool)
        buffer.bytes.copyBytes(from: UInt8(0)..<100)
        return buffer
    }
}
