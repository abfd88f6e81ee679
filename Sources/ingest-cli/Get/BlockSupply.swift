import Multiformats

/// Provides verified blocks to a depth-first walk.
protocol BlockSupply {
    func block(_ cid: CID) async throws -> [UInt8]

    /// Like `block`, but without read-ahead, because the following blocks may be on disk already.
    func probe(_ cid: CID) async throws -> [UInt8]

    /// Announces that all blocks below `cid` are needed next.
    func expectSubtree(_ cid: CID) async throws
}

extension BlockSupply {
    func probe(_ cid: CID) async throws -> [UInt8] { try await block(cid) }

    func expectSubtree(_ cid: CID) async throws {}
}
