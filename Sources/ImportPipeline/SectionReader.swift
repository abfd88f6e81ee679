import Multiformats
import PosixIO

/// A section of a CAR whose block is in pooled memory.
///
/// `@unchecked Sendable`: the block never changes.
package struct PooledSection: VerifiableBlock, @unchecked Sendable {
    package let cid: CID
    /// Valid for as long as this value exists.
    package let block: UnsafeRawBufferPointer
    /// The section's position in the CARv1.
    package let offset: UInt64
    let memory: AlignedBuffer

    /// For a sink that may retain the block's memory.
    package var bytes: BlockBytes {
        var bytes = BlockBytes(payload: block)
        bytes.slab = memory
        return bytes
    }

    package func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        body(block)
    }
}

/// Reads a CAR, and copies each block once, into the slab where it is then hashed.
package struct SectionReader {
    package enum Event {
        case header(CARHeader)
        case section(PooledSection)
    }

    /// The margin lets two framed chunks of 1 MiB and small nodes share a slab.
    private static let slabByteCount = MappingPool.capacity(for: CARReader.maximumBlockByteCount)

    private var reader: CARReader
    private var slab: AlignedBuffer?
    /// The part of the slab with the beginning of an incomplete block.
    private var partial = 0..<0

    /// - Parameters:
    ///   - state: That of another reader, which this one continues.
    ///   - pending: That of the other reader.
    package init(resuming state: CARReader.State = .init(), pending: [UInt8] = []) {
        reader = CARReader(resuming: state, pending: pending)
        let beginning = reader.takePendingBlock()
        if !beginning.isEmpty { _ = beginning.withUnsafeBytes { append($0) } }
    }

    package var state: CARReader.State { reader.state }

    /// What has arrived of the present header, section head or block.
    package var pending: [UInt8] {
        guard let slab, !partial.isEmpty else { return reader.pending }
        return Array(UnsafeRawBufferPointer(rebasing: slab.bytes[partial]))
    }

    /// Everything that `bytes` completes, in order.
    package mutating func feed(_ bytes: UnsafeRawBufferPointer) throws(CARError) -> [Event] {
        var events: [Event] = []
        var rest = bytes
        while let part = try reader.nextPart(from: &rest) {
            switch part {
            case .header(let header): events.append(.header(header))
            case .block(let cid, let byteCount, let offset, let start, let arrived):
                if start == 0, partial.lowerBound + byteCount > Self.slabByteCount { releaseSlab() }
                let memory = append(arrived)
                guard partial.count == byteCount else { continue }
                let block = UnsafeRawBufferPointer(rebasing: memory.bytes[partial])
                events.append(
                    .section(PooledSection(cid: cid, block: block, offset: offset, memory: memory)))
                partial = partial.upperBound..<partial.upperBound
            }
        }
        return events
    }

    /// Releases the memory, unless a block is incomplete. Call it when the input may pause.
    package mutating func releaseSlab() {
        if partial.isEmpty { (slab, partial) = (nil, 0..<0) }
    }

    /// - Throws: If the CAR is incomplete.
    package func finish() throws(CARError) { try reader.finish() }

    /// Continues with another CAR, which shares the slab.
    package mutating func beginNextFile() throws(CARError) {
        try reader.finish()
        reader = CARReader()
    }

    private mutating func append(_ bytes: UnsafeRawBufferPointer) -> AlignedBuffer {
        let memory = slab ?? .pooled(byteCount: Self.slabByteCount)
        let end = partial.upperBound + bytes.count
        precondition(end <= memory.byteCount, "a slab holds the largest block")
        UnsafeMutableRawBufferPointer(rebasing: memory.bytes[partial.upperBound..<end])
            .copyMemory(from: bytes)
        (slab, partial) = (memory, partial.lowerBound..<end)
        return memory
    }
}
