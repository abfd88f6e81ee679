import Multiformats
import Spill

/// The blocks that a partial CAR links to and omits, and the search for them from the base's root
/// (RFC 0025). Memory does not grow with their number.
final class OmittedBlocks {
    private enum Mark: UInt64 {
        case unproven, proven
        /// A node of the base that is not among them.
        case visited
    }

    private let keys: CIDKeys
    private let marks: SpillTable
    private let omitted: CIDQueue
    private var visits: CIDQueue
    private var unprovenCount = 0
    /// The sum of the cumulative sizes in the base's links to the proven blocks.
    private(set) var provenByteCount = 0

    init(scratch: any ScratchSpace) throws {
        // A client must not be able to predict the layout of the table.
        let seed = UInt64.random(in: 0...UInt64.max)
        keys = CIDKeys(seed: seed)
        marks = SpillTable(scratch: scratch, memoryEntryLimit: 1 << 16, seed: seed)
        omitted = try CIDQueue(scratch: scratch)
        visits = try CIDQueue(scratch: scratch)
    }

    /// Call it once per block, before the search.
    func add(_ cid: CID) throws {
        try marks.insert(key(of: cid), Mark.unproven.rawValue)
        try omitted.append(cid)
        unprovenCount += 1
    }

    func forEach(proven isProven: Bool, _ body: (CID) async throws -> Void) async throws {
        var rest = omitted
        while let cid = try rest.pop() {
            if try (mark(of: cid) == .proven) == isProven { try await body(cid) }
        }
    }

    // MARK: The search

    /// Follows a link of a node that the base's root reaches.
    func reach(_ link: DagPBLink) throws {
        guard let mark = try mark(of: link.cid) else { return try visit(link.cid) }
        // Without a size, only a walk can tell how much of the base the version keeps.
        guard mark == .unproven, link.hasTsize else { return }
        try marks.insert(key(of: link.cid), Mark.proven.rawValue)
        unprovenCount -= 1
        // The sizes of a CAR's links are arbitrary numbers.
        provenByteCount = min(provenByteCount + Int(min(link.tsize, 1 << 60)), 1 << 60)
    }

    /// Only dag-pb links have sizes, so the search does not enter other blocks.
    private func visit(_ cid: CID) throws {
        guard cid.codec == .dagPB, !cid.isIdentity else { return }
        try marks.insert(key(of: cid), Mark.visited.rawValue)
        try visits.append(cid)
    }

    /// Empty once nothing is left to prove or to visit.
    func nextToVisit(limit: Int) throws -> [CID] {
        var cids: [CID] = []
        while unprovenCount > 0, cids.count < limit, let cid = try visits.pop() {
            cids.append(cid)
        }
        return cids
    }

    private func key(of cid: CID) -> SpillKey { SpillKey(keys.key(of: cid.asV1)) }

    private func mark(of cid: CID) throws -> Mark? {
        try marks.lookup(key(of: cid)).flatMap(Mark.init)
    }
}
