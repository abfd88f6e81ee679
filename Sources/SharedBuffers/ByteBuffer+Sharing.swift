import Glibc
@_spi(CustomByteBufferAllocator) import NIOCore
import PosixIO
import Synchronization

extension ByteBuffer {
    /// Shares the first `byteCount` bytes of a buffer without copying them. The buffer lives until
    /// this value and all of its slices are gone, and must not be written to meanwhile.
    ///
    /// Share a buffer once and take slices: each call costs an allocation and a lock.
    package init(sharing buffer: AlignedBuffer, byteCount: Int) {
        precondition(byteCount <= buffer.byteCount, "the bytes must be inside the buffer")
        SharedBuffers.retain(buffer)
        self.init(
            takingOwnershipOf: UnsafeMutableRawBufferPointer(start: buffer.base, count: byteCount),
            allocator: SharedBuffers.allocator)
    }
}

/// The buffers behind `ByteBuffer(sharing:byteCount:)`. NIO frees memory by its address alone.
private enum SharedBuffers {
    private static let owners = Mutex<[UInt: (buffer: AlignedBuffer, count: Int)]>([:])

    /// Copies that NIO makes on mutation are ordinary heap memory.
    static let allocator = ByteBufferAllocator(
        allocate: { malloc($0) },
        reallocate: { old, oldByteCount, newByteCount in
            guard let new = malloc(newByteCount) else { return nil }
            if let old {
                new.copyMemory(from: old, byteCount: Swift.min(oldByteCount, newByteCount))
                SharedBuffers.release(old)
            }
            return new
        },
        deallocate: { SharedBuffers.release($0) },
        copy: { $0.copyMemory(from: $1, byteCount: $2) })

    static func retain(_ buffer: AlignedBuffer) {
        owners.withLock { $0[UInt(bitPattern: buffer.base), default: (buffer, 0)].count += 1 }
    }

    private static func release(_ address: UnsafeMutableRawPointer) {
        let key = UInt(bitPattern: address)
        let owner = owners.withLock { owners -> AlignedBuffer? in
            guard let (buffer, count) = owners[key] else { return nil }
            owners[key] = count > 1 ? (buffer, count - 1) : nil
            return buffer
        }
        if owner == nil { free(address) }
    }
}
