import Multiformats

/// Provides verified blocks to a depth-first walk.
protocol BlockSupply {
    func block(_ cid: CID) async throws -> [UInt8]

    /// Like `block`, but without read-ahead, because the following blocks may be on disk already.
    func probe(_ cid: CID) async throws -> [UInt8]

    /// Announces that all blocks below `cid` are needed next.
    func expectSubtree(_ cid: CID) async throws

    /// Announces which links of the block that was returned last are needed.
    func expectOnly(_ links: [CID], below cid: CID)

    /// Announces that the rest of the current entry, which has this cumulative size, is not needed.
    func abandonSubtree(byteCount: UInt64)

    /// The dag-pb blocks that can be told from directories without downloading them.
    func findFiles(among cids: [CID]) async -> Set<CID>
}

extension BlockSupply {
    func probe(_ cid: CID) async throws -> [UInt8] { try await block(cid) }

    func expectSubtree(_ cid: CID) async throws {}

    func expectOnly(_ links: [CID], below cid: CID) {}

    func abandonSubtree(byteCount: UInt64) {}

    func findFiles(among cids: [CID]) async -> Set<CID> { [] }
}
