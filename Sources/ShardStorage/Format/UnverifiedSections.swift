import Multiformats

/// Blocks in a borrowed buffer that are verified together, so that SHA-256 can use both lanes.
///
/// `@unchecked Sendable`: the owner keeps the buffer alive and unchanged until `verify` returns.
struct UnverifiedSections: @unchecked Sendable {
    private typealias Section = (cid: CID, block: UnsafeRawBufferPointer, offset: UInt64)

    private var sections: [Section] = []

    var count: Int { sections.count }

    /// - Parameter offset: The section's position in the CARv1, for errors.
    mutating func append(_ cid: CID, _ block: UnsafeRawBufferPointer, offset: UInt64) {
        sections.append((cid, block, offset))
    }

    /// - Throws: `ShardContentError.wrongHash` for the first block that does not match its CID.
    func verify() throws {
        let batch = sections.filter { $0.cid.hashFunction == .sha2_256 }.map { $0.block }
        var digests = BatchSHA256.digests(of: batch).makeIterator()
        let verifier = BlockVerifier()
        for (cid, block, offset) in sections {
            let isIntact: Bool
            if cid.hashFunction == .sha2_256, let digest = digests.next() {
                isIntact = cid.withDigest { $0.elementsEqual(digest) }
            } else {
                isIntact = try verifier.verify(cid, block)
            }
            guard isIntact else { throw ShardContentError.wrongHash(cid, offset: offset) }
        }
    }
}
