import ImportPipeline
import Multiformats
import PosixIO
import Testing

@testable import IngestClient

struct SharedSlabTests {
    private static let blockByteCount = 256 << 10

    /// The first blocks of a slab of eight, each filled with its number.
    private func blocks(_ count: Int, in memory: AlignedBuffer) -> [PlannedBlock] {
        let slab = SharedSlab(memory)
        return (0..<count).map { number in
            let range = number * Self.blockByteCount..<(number + 1) * Self.blockByteCount
            let space = UnsafeMutableRawBufferPointer(rebasing: memory.bytes[range])
            space.initializeMemory(as: UInt8.self, repeating: UInt8(number))
            let bytes = UnsafeRawBufferPointer(space)
            return PlannedBlock(
                CID.identity(codec: .raw, data: .init(start: nil, count: 0)),
                BlockBytes(payload: bytes), in: slab, isLeaf: true)
        }
    }

    @Test(arguments: [(8, true), (6, true), (5, false), (1, false)])
    func aUnitRetainsOnlySlabsThatItMostlyUses(count: Int, isRetained: Bool) throws {
        let pool = MappingPool(idleByteLimit: 1 << 30)
        var unit = StreamUnit()
        do {
            var kept = blocks(count, in: .pooled(byteCount: 8 * Self.blockByteCount, from: pool))
            kept.releaseSparseSlabs()
            for block in kept { unit.append(block, meter: nil) }
        }
        #expect((pool.idleByteCount == 0) == isRetained)
        let contents = unit.pieces.filter { $0.byteCount == Self.blockByteCount }
        #expect(contents.map { $0.withBytes { Set($0) } } == (0..<count).map { [UInt8($0)] })
    }
}
