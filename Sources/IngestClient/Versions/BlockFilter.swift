import FileImport
import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import Spill

/// Takes the blocks of any source, and passes on those that the service lacks.
///
/// If the base's blocks are not all known, the others are looked up in batches.
final class BlockFilter {
    /// Bounds the memory of the candidates.
    private static let candidateByteLimit = 16 << 20

    let base: BaseBlocks
    /// Counts the leaves that are omitted or on their way. Without streams, the source advances it.
    let meter: ProgressMeter
    /// `nil` if the missing blocks are only counted.
    private let router: BlockRouter?
    private let scratch: any ScratchSpace
    private let keys: CIDKeys
    private let planned: SpillTable
    /// Blocks that are sent unless a lookup finds them in the base.
    private var candidates: [PlannedBlock] = []
    private var candidateByteCount = 0
    /// The slab of the newest candidate that has one.
    private var slab: SharedSlab?
    private var storedByteCount: UInt64 = 0
    private var unsentByteCount = 0

    /// Adds to `base` those of the blocks that it has. Required unless `base` is exhaustive.
    var lookUp: (([CID]) async throws -> Void)?
    /// The blocks of the upload that this one continues. Its leaves are omitted.
    var inherited: BaseBlocks?
    /// An upload stores a node only after all leaves, but it may have stopped before some other nodes.
    var trustsInheritedNodes = true
    /// Receives those of the inherited blocks that the source has and the base lacks.
    var neededInherited: BaseBlocks?
    /// Also receives each missing block. Requires an exhaustive `base`.
    var newBlocks: (any BlockSink)?

    init(
        base: BaseBlocks, streams: (any LeafStreams)?, meter: ProgressMeter,
        scratch: any ScratchSpace
    ) {
        let seed = UInt64.random(in: 0...UInt64.max)
        self.base = base
        self.meter = meter
        self.scratch = scratch
        router = streams.map { BlockRouter(streams: $0, meter: meter, scratch: scratch) }
        keys = CIDKeys(seed: seed)
        planned = SpillTable(
            scratch: scratch, memoryEntryLimit: 1 << 16,
            filterByteLimit: SpillTable.perBlockFilterByteLimit, seed: seed)
    }

    var isSending: Bool { router != nil }

    func has(leaf cid: CID) throws -> Bool {
        try cid.isIdentity || inherited?.contains(cid) == true || base.contains(cid)
    }

    /// Whether a block and all below it can be omitted without reading it.
    func hasSubtree(_ cid: CID) throws -> Bool {
        if try base.contains(cid) { return base.isComplete || cid.codec == .raw }
        let isLikelyLeaf = cid.codec == .raw || cid.codec == .dagPB && trustsInheritedNodes
        return try isLikelyLeaf && inherited?.contains(cid) == true
    }

    func put(_ cid: CID, _ block: BlockBytes) async throws {
        let isLeaf =
            !block.prefix.isEmpty || cid.isFileLeaf(head: block.payload, byteCount: block.byteCount)
        let isNew = try isUnplanned(cid)
        guard isNew, try !isLeaf || inherited?.contains(cid) != true else {
            if isNew { storedByteCount += UInt64(block.byteCount) }
            if isLeaf, isSending { meter.add(block.payload.count) }
            return
        }
        // The blocks of a slab are settled together, which shows whether it is worth retaining.
        if let memory = block.slab, slab?.wraps(memory) != true {
            if base.isExhaustive { try await settleCandidates() }
            slab = SharedSlab(memory)
            candidateByteCount += memory.byteCount
        }
        let candidate = PlannedBlock(cid, block, in: block.slab == nil ? nil : slab, isLeaf: isLeaf)
        candidates.append(candidate)
        candidateByteCount +=
            candidate.memoryByteCount - (block.slab == nil ? 0 : block.payload.count)
        if base.isExhaustive && slab == nil || candidates.count >= BaseDocument.lookupLimit
            || candidateByteCount > Self.candidateByteLimit
        {
            try await settleCandidates()
        }
        try await newBlocks?.put(cid, block)
    }

    func put(_ cid: CID, copying bytes: [UInt8]) async throws {
        // The bytes need a stable address, because `put` suspends.
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 16)
        defer { copy.deallocate() }
        copy.copyBytes(from: bytes)
        try await put(cid, BlockBytes(payload: UnsafeRawBufferPointer(copy)))
    }

    /// Sends a block with the commit, even if the service has it.
    func putAlways(_ cid: CID, _ block: BlockBytes) async throws {
        // The blocks of a small CAR keep their order, and thus give the same shards.
        try await settleCandidates()
        try await pass(PlannedBlock(cid, block, in: nil, isLeaf: false))
    }

    /// Notes a leaf that was not read, because `has(leaf:)`.
    func putAgain(_ cid: CID, blockByteCount: Int) throws {
        if try isUnplanned(cid) { storedByteCount += UInt64(blockByteCount) }
    }

    /// Returns once the streams have stored their leaves.
    func finish(_ content: SourceContent) async throws -> VersionPlan {
        try await settleCandidates()
        try await router?.finish()
        let rest = router?.rest ?? SectionSpool(scratch: scratch)
        let carByteCount =
            CARHeader(roots: content.roots).encoded.count + rest.byteCount + unsentByteCount
        let total = max(content.root.cumulativeByteCount, storedByteCount)
        let summary = VersionSummary(
            base: base.root, files: content.files,
            sentByteCount: UInt64(carByteCount) + (router?.streamedByteCount ?? 0),
            storedByteCount: storedByteCount, reusedByteCount: total - storedByteCount)
        return VersionPlan(
            summary: base.isNone ? nil : summary, content: content, rest: rest,
            carByteCount: carByteCount)
    }

    /// Whether this is the first mention of a block that the base is not known to have.
    private func isUnplanned(_ cid: CID) throws -> Bool {
        guard try !cid.isIdentity && !base.contains(cid) else { return false }
        if let neededInherited, try inherited?.contains(cid) == true {
            try neededInherited.insert(cid)
        }
        return try planned.insertIfAbsent(SpillKey(keys.key(of: cid)), 0) == nil
    }

    private func settleCandidates() async throws {
        var blocks = exchange(&candidates, with: [])
        candidateByteCount = 0
        if !base.isExhaustive, !blocks.isEmpty {
            try await lookUp?(blocks.map(\.cid))
            try blocks.removeAll { block in
                guard try base.contains(block.cid) else { return false }
                if block.isLeaf, isSending { meter.add(block.byteCount) }
                return true
            }
        }
        blocks.releaseSparseSlabs()
        for block in blocks { try await pass(block) }
    }

    private func pass(_ block: PlannedBlock) async throws {
        storedByteCount += UInt64(block.byteCount)
        if let router {
            try await router.add(block)
        } else {
            unsentByteCount += block.sectionByteCount
        }
    }
}
