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

    private let keys: CIDKeys
    private let visited: SpillTable
    private let isStored: (CID) throws -> Bool
    /// The next block is last.
    private var pending: [CID]

    /// - Parameter isStored: Whether the base supplies a block and everything below it.
    init(root: CID, scratch: any ScratchSpace, isStored: @escaping (CID) throws -> Bool) {
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        visited = SpillTable(scratch: scratch, seed: seed)
        pending = [root]
        self.isStored = isStored
    }

    /// The next block to obtain. Descend into it before the next call.
    func next() throws -> CID? {
        while let cid = pending.popLast() {
            guard try visited.insertIfAbsent(SpillKey(keys.key(of: cid.asV1)), 0) == nil else {
                continue
            }
            if let data = cid.identityData {
                try descend(into: cid, data)
            } else if try !isStored(cid) {
                return cid
            }
        }
        return nil
    }

    /// The import rejects codecs whose links are unknown.
    func descend(into cid: CID, _ block: [UInt8]) throws {
        guard DAGLinks.canHold(cid.codec) else { return }
        let links: [CID]
        do {
            links = try block.withUnsafeBytes { try DAGLinks.links(of: cid, $0) }
        } catch {
            throw FetchError(.badCAR, "\(error)")
        }
        try descend(to: links)
    }

    func descend(to links: [CID]) throws {
        pending += links.reversed()
        guard pending.count > Self.pendingLimit else { return }
        throw FetchError(
            .badCAR,
            "one path of the DAG has more than \(Self.pendingLimit) side links; upload it as a CAR")
    }
}
