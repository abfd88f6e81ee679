import Multiformats

/// A section whose block stays in the buffer where it was received or read.
///
/// `@unchecked Sendable`: the owner keeps the buffer alive and unchanged until it is verified.
struct BorrowedSection: VerifiableBlock, @unchecked Sendable {
    let cid: CID
    let block: UnsafeRawBufferPointer
    /// The section's position in the CARv1, for errors.
    let offset: UInt64

    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value { body(block) }
}

extension BlockBatch<BorrowedSection> {
    /// - Throws: `ShardContentError.wrongHash` for the first block that does not match its CID.
    func verify() throws {
        guard let corrupt = try firstMismatch() else { return }
        throw ShardContentError.wrongHash(corrupt.cid, offset: corrupt.offset)
    }
}
