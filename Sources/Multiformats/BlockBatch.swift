/// A block with the CID that it claims to have.
package protocol VerifiableBlock {
    var cid: CID { get }
    /// The bytes must be on the heap, and keep their address for as long as this value exists.
    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value
}

extension CARReader.Section: VerifiableBlock {
    package func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        block.withUnsafeBytes(body)
    }
}

/// Blocks that are verified against their CIDs together, so that SHA-256 can use all of its lanes.
package struct BlockBatch<Block: VerifiableBlock> {
    /// Bounds the bookkeeping for tiny blocks.
    package static var maximumBlockCount: Int { 1024 }
    /// Enough work to justify a hand-off to another thread.
    private static var minimumByteCount: Int { 1 << 20 }

    package private(set) var blocks: [Block] = []
    package private(set) var byteCount = 0
    private let laneCount: Int

    package init(_ blocks: [Block] = [], laneCount: Int = BatchSHA256.laneCount) {
        self.laneCount = laneCount
        for block in blocks { append(block) }
    }

    package var isEmpty: Bool { blocks.isEmpty }

    /// Whether all blocks can share the lanes. Verifying such a batch does not throw.
    package var isAllSHA256: Bool { blocks.allSatisfy { Self.isSHA256($0.cid) } }

    /// `BatchSHA256.batchByteCount` for the mean size of the blocks so far.
    package var preferredByteCount: Int {
        BatchSHA256.batchByteCount(
            blockByteCount: byteCount / max(1, blocks.count), laneCount: laneCount)
    }

    /// Whether a caller that collects blocks from a stream should verify them now.
    package var isFull: Bool {
        blocks.count >= Self.maximumBlockCount || byteCount >= preferredByteCount
            || (blocks.count >= laneCount && byteCount >= Self.minimumByteCount)
    }

    package mutating func append(_ block: Block) {
        blocks.append(block)
        byteCount += block.withBytes { $0.count }
    }

    /// The first block that does not match its CID.
    ///
    /// - Throws: As `BlockVerifier.verify` does, for a CID that cannot be verified.
    package func firstMismatch() throws(HashError) -> Block? {
        try verdicts().firstIndex(of: false).map { blocks[$0] }
    }

    /// Whether each block matches its CID.
    ///
    /// - Throws: As `BlockVerifier.verify` does, for a CID that cannot be verified.
    package func verdicts() throws(HashError) -> [Bool] {
        var digests = sha256Digests().makeIterator()
        let verifier = BlockVerifier()
        return try blocks.map { (block) throws(HashError) in
            if Self.isSHA256(block.cid), let digest = digests.next() {
                return block.cid.withDigest { $0.elementsEqual(digest) }
            }
            return try block.withBytes { bytes in
                Result { () throws(HashError) in try verifier.verify(block.cid, bytes) }
            }.get()
        }
    }

    private static func isSHA256(_ cid: CID) -> Bool {
        cid.hashFunction == .sha2_256 && cid.digestByteCount == 32
    }

    private func sha256Digests() -> [[UInt8]] {
        defer { withExtendedLifetime(blocks) {} }
        return BatchSHA256.digests(
            of: blocks.filter { Self.isSHA256($0.cid) }.map { $0.withBytes { $0 } })
    }
}

extension BlockBatch: Sendable where Block: Sendable {}
