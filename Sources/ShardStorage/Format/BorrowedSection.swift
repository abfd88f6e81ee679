import Multiformats
import PosixIO
import ShardPlanner

/// A section whose block stays in the buffer where it was received or read.
///
/// `@unchecked Sendable`: the owner keeps the buffer alive and unchanged until it is verified.
struct BorrowedSection: VerifiableBlock, @unchecked Sendable {
    let cid: CID
    let block: UnsafeRawBufferPointer
    /// The section's position in the CARv1, for errors.
    let offset: UInt64

    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value { body(block) }

    /// - Throws: `ShardContentError.wrongHash` unless the block matches its CID.
    func verify() throws {
        guard try BlockVerifier().verifySection(cid, block) else {
            throw ShardContentError.wrongHash(cid, offset: offset)
        }
    }

    /// The header of a section that is an envelope.
    func envelope() throws(ShardContentError) -> BlockEnvelope {
        guard let envelope = BlockEnvelope(parsing: block) else {
            throw .invalidEnvelope(offset: offset)
        }
        return envelope
    }

    /// The unverified block in an envelope, and its memory.
    func opened() throws -> (BorrowedSection, AlignedBuffer) {
        let envelope = try envelope()
        let memory = AlignedBuffer.pooled(byteCount: max(1, envelope.blockByteCount))
        let space = UnsafeMutableRawBufferPointer(
            rebasing: memory.bytes[..<envelope.blockByteCount])
        guard try BlockCodec.with({ try $0.decode(block, into: space) }) else {
            throw ShardContentError.invalidEnvelope(offset: offset)
        }
        let inner = BorrowedSection(
            cid: envelope.block, block: UnsafeRawBufferPointer(space), offset: offset)
        return (inner, memory)
    }
}

extension BlockBatch<BorrowedSection> {
    /// - Throws: `ShardContentError.wrongHash` for a block that does not match its CID.
    func verify() throws {
        for cell in blocks where cell.cid.isCellChecksum { try cell.verify() }
        let hashed = BlockBatch(blocks.filter { !$0.cid.isCellChecksum })
        guard let corrupt = try hashed.firstMismatch() else { return }
        throw ShardContentError.wrongHash(corrupt.cid, offset: corrupt.offset)
    }
}
