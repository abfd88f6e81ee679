import ImportPipeline
import NIOCore
import PosixIO
import ShardStorage
import SharedBuffers

/// Collects the body of a part in pooled buffers, which its import releases one by one.
struct PartBody {
    private var full: [ByteBuffer] = []
    private var open: (memory: AlignedBuffer, filledByteCount: Int)?

    mutating func append(_ piece: ByteBuffer) {
        piece.withUnsafeReadableBytes { bytes in
            var rest = bytes[...]
            while !rest.isEmpty {
                let (memory, start) = open ?? (.pooled(byteCount: SlabPool.unitByteCount), 0)
                let run = UnsafeRawBufferPointer(rebasing: rest.prefix(memory.byteCount - start))
                UnsafeMutableRawBufferPointer(rebasing: memory.bytes[start...])
                    .copyMemory(from: run)
                rest = rest.dropFirst(run.count)
                open = (memory, start + run.count)
                if start + run.count == memory.byteCount { closeBuffer() }
            }
        }
    }

    mutating func finish() -> [ByteBuffer] {
        closeBuffer()
        return exchange(&full, with: [])
    }

    private mutating func closeBuffer() {
        guard let (memory, byteCount) = open.take() else { return }
        full.append(ByteBuffer(sharing: memory, byteCount: byteCount))
    }
}
