import FileImport
import ImportPipeline
import Importer
import Multiformats
import Spill

/// The blocks of one or several CAR files, or of a CAR from a pipe.
///
/// The service finds a leaf in the streams or in the base only by a link to it. A block that no other
/// links to is therefore sent with the commit, so that it is stored too.
struct CARSource: UploadSource {
    private let input: AddInput

    init(_ input: AddInput) { self.input = input }

    var kind: UploadSituation.Source { input.stream == nil ? .archive : .pipe }

    func locations() throws -> [String] { try input.absolutePaths() }

    func blocks(of base: (root: CID, isComplete: Bool), in context: UploadContext) async throws
        -> BaseBlocks?
    {
        try await context.baseBlocks(base, cache: nil, isSubtree: kind != .pipe)
    }

    func measure(in context: UploadContext) async throws -> SourceSize? {
        guard kind != .pipe else { return nil }
        // Reading the files reports their errors.
        var scan = SourceScan { _ in }
        return try await scan.measure(input)
    }

    func plan(through filter: BlockFilter, in context: UploadContext) async throws -> VersionPlan {
        let seed = UInt64.random(in: 0 ... .max)
        let linked = CIDTable(scratch: context.workshop.scratch, seed: seed)
        // The leaves of a file that precede their parents.
        let early = CIDTable(scratch: context.workshop.scratch, seed: seed)
        let roots = try await CARInput(input, workshop: context.workshop).read { cid, block in
            let isLeaf = cid.isFileLeaf(head: block.payload, byteCount: block.byteCount)
            if !isLeaf, DAGLinks.canHold(cid.codec) {
                // The service reports a malformed block.
                for link in (try? DAGLinks.links(of: cid, block.payload)) ?? [] {
                    try linked.insert(link)
                }
            }
            let isLinked = try !cid.isIdentity && linked.contains(cid)
            guard isLinked || isLeaf && !cid.isIdentity && kind != .pipe else {
                return try await filter.putAlways(cid, block)
            }
            if !isLinked { try early.insert(cid) }
            try await filter.put(cid, block)
        }
        if try !early.isSubset(of: linked) {
            _ = try await CARInput(input, workshop: context.workshop).read { cid, block in
                guard try early.contains(cid), try !linked.contains(cid) else { return }
                try await filter.putAlways(cid, block)
            }
        }
        return try await filter.finish(SourceContent(roots: pinnedRoots(among: roots)))
    }

    /// The placeholder that some tools write instead of a root is pinned only for a single CAR.
    private func pinnedRoots(among listed: [CID]) throws -> [CID] {
        var seen: Set<CID> = []
        let roots = listed.filter {
            !$0.isPlaceholder && seen.insert($0.asV1).inserted
        }
        guard roots.isEmpty else { return roots }
        guard input.trees.count <= 1 else {
            throw SourceError("none of the CAR files has a root to pin; add the file that lists it")
        }
        guard let placeholder = listed.first else {
            throw SourceError("the CAR header has no root to pin; export the CAR with a root")
        }
        return [placeholder]
    }
}

/// A set of CIDs that spills to disk. Both versions of a CID are one member.
private struct CIDTable {
    private let keys: CIDKeys
    private let table: SpillTable

    init(scratch: any ScratchSpace, seed: UInt64) {
        keys = CIDKeys(seed: seed)
        table = SpillTable(
            scratch: scratch, memoryEntryLimit: 1 << 16,
            filterByteLimit: SpillTable.perBlockFilterByteLimit, seed: seed)
    }

    func insert(_ cid: CID) throws { try table.insert(SpillKey(keys.key(of: cid.asV1)), 0) }

    func contains(_ cid: CID) throws -> Bool {
        try table.lookup(SpillKey(keys.key(of: cid.asV1))) != nil
    }

    /// - Parameter other: Has the same seed.
    func isSubset(of other: CIDTable) throws -> Bool {
        var isSubset = true
        try table.forEachSorted { key, _ in
            if try other.table.lookup(key) == nil { isSubset = false }
        }
        return isSubset
    }
}
