import NIOCore
import PosixIO

extension ByteBuffer {
    /// Creates a buffer in pooled memory. `fill` must write every byte.
    ///
    /// - Parameter byteCount: At least 1.
    package init(
        pooledByteCount byteCount: Int, fill: (UnsafeMutableRawBufferPointer) throws -> Void
    ) rethrows {
        let memory = AlignedBuffer.pooled(byteCount: byteCount)
        try fill(memory.bytes)
        self.init(sharing: memory, byteCount: byteCount)
    }
}

extension [ByteBuffer] {
    /// Calls `body` with the readable bytes of all buffers.
    package func withReadableBytes<Value>(
        _ body: ([UnsafeRawBufferPointer]) throws -> Value
    ) rethrows -> Value {
        // These pointers stay valid for as long as their storage is retained.
        let pinned = map { $0.withUnsafeReadableBytesWithStorageManagement { ($0, $1.retain()) } }
        defer { for (_, storage) in pinned { storage.release() } }
        return try body(pinned.map(\.0))
    }
}
