import Multiformats
import PosixIO

/// A block that outlives the call of `BlockSink.put`. A payload in a slab is not copied.
///
/// `@unchecked Sendable`: the memory does not change after initialization.
package final class RetainedBlock: @unchecked Sendable {
    private let cid: CID
    private let bytes: BlockBytes
    private let copy: UnsafeMutableRawBufferPointer

    package init(_ cid: CID, _ block: BlockBytes) {
        let sharedByteCount = block.slab == nil ? 0 : block.payload.count
        let copy = UnsafeMutableRawBufferPointer.allocate(
            byteCount: block.byteCount - sharedByteCount, alignment: 16)
        var end = 0
        func copied(_ run: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
            let target = UnsafeMutableRawBufferPointer(rebasing: copy[end..<end + run.count])
            target.copyMemory(from: run)
            end += run.count
            return UnsafeRawBufferPointer(target)
        }
        var bytes = BlockBytes(
            prefix: copied(block.prefix),
            payload: block.slab == nil ? copied(block.payload) : block.payload,
            suffix: copied(block.suffix))
        bytes.slab = block.slab
        self.cid = cid
        self.bytes = bytes
        self.copy = copy
    }

    deinit { copy.deallocate() }

    package func put(into sink: any BlockSink) async throws {
        defer { withExtendedLifetime(self) {} }
        try await sink.put(cid, bytes)
    }
}
