import Importer
import IngestAPI
import Multiformats
import Spill

/// Lists the distinct blocks of a DAG in depth-first order, as trustless gateways send them.
///
/// The order depends only on the DAG and the base, so a resumed upload receives the same bytes
/// whichever source supplies them.
final class FetchWalk {
    private static let pendingLimit = 1 << 20
    /// How far `upcoming` looks, so that its cost is constant when most blocks are stored.
    private static let lookaheadLimit = 64

    private let keys: CIDKeys
    private let visited: SpillTable
    private let base: BaseSubtrees?
    /// Until the first call of `next`.
    private var root: CID?
    /// The next block is last.
    private var pending: [CID] = []

    init(root: CID, scratch: any ScratchSpace, base: BaseSubtrees?) {
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        visited = SpillTable(scratch: scratch, seed: seed)
        self.root = root
        self.base = base
    }

    /// The next block to obtain. Descend into it before the next call.
    func next() async throws -> CID? {
        if let root = root.take() { try await descend(to: [root]) }
        while let cid = pending.popLast() {
            guard try visited.insertIfAbsent(SpillKey(keys.key(of: cid.asV1)), 0) == nil else {
                continue
            }
            guard let data = cid.identityData else { return cid }
            try await descend(into: cid, data)
        }
        return nil
    }

    /// Blocks that `next` will return, without advancing the walk.
    func upcoming(limit: Int) throws -> [CID] {
        var found: [CID] = []
        for cid in pending.suffix(Self.lookaheadLimit).reversed() where found.count < limit {
            guard !cid.isIdentity, try visited.lookup(SpillKey(keys.key(of: cid.asV1))) == nil
            else { continue }
            found.append(cid)
        }
        return found
    }

    /// The import rejects codecs whose links are unknown.
    func descend(into cid: CID, _ block: [UInt8]) async throws {
        guard DAGLinks.canHold(cid.codec) else { return }
        let links: [CID]
        do {
            links = try block.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
        } catch {
            throw FetchError(.badCAR, "\(error)")
        }
        try await descend(to: links)
    }

    func descend(to links: [CID]) async throws {
        pending += try await (base?.missing(among: links) ?? links).reversed()
        guard pending.count > Self.pendingLimit else { return }
        throw FetchError(
            .badCAR,
            "one path of the DAG has more than \(Self.pendingLimit) side links; upload it as a CAR")
    }
}
