import NIOCore
import PosixIO
import SharedBuffers

/// A slab of the import pipeline, whose blocks are sent from where they were read and hashed.
final class SharedSlab {
    private let memory: AlignedBuffer
    private let bytes: ByteBuffer

    init(_ memory: AlignedBuffer) {
        self.memory = memory
        bytes = ByteBuffer(sharing: memory, byteCount: memory.byteCount)
    }

    var byteCount: Int { memory.byteCount }

    func wraps(_ memory: AlignedBuffer) -> Bool { self.memory === memory }

    /// - Parameter content: Bytes of this slab. The result retains all of it.
    func slice(_ content: UnsafeRawBufferPointer) -> TransferBuffer {
        guard let start = content.baseAddress,
            let slice = bytes.getSlice(
                at: start - UnsafeRawPointer(memory.base), length: content.count)
        else { preconditionFailure("the content is inside the slab") }
        return TransferBuffer(slice)
    }
}

extension [PlannedBlock] {
    /// Copies the content of blocks that would retain a slab of mostly other bytes.
    mutating func releaseSparseSlabs() {
        var usedByteCounts: [ObjectIdentifier: Int] = [:]
        for block in self {
            guard let slab = block.slab else { continue }
            usedByteCounts[ObjectIdentifier(slab), default: 0] += block.payload.byteCount
        }
        for index in indices {
            guard let slab = self[index].slab,
                usedByteCounts[ObjectIdentifier(slab), default: 0] < slab.byteCount / 4 * 3
            else { continue }
            self[index].copyPayload()
        }
    }
}
