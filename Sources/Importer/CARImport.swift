import Multiformats
import Spill

/// Checks that an uploaded CAR holds everything below its roots, whatever the order of its blocks.
///
/// Each block is added once it was verified against its CID; `finish` then says whether every root
/// and everything that can be reached from one by links was added. Completeness is all that is
/// asked: blocks that no root reaches are kept, as Kubo keeps them, and may even have links to
/// nowhere (the directories on a path, in a CAR from a gateway). CIDv0 and CIDv1 dag-pb of one
/// multihash are the same block. A root or link that is an identity CID needs no block, and what
/// its bytes link to is checked.
///
/// dag-pb, dag-cbor and dag-json blocks must decode. Codecs with unknown links are refused.
///
/// Memory is flat: the tables spill to scratch space, with 32 bytes of key a block or link and the
/// links of all blocks, which are read again only if something is missing or a block precedes its
/// parent. Copies share both: use one.
package struct CARImport {
    /// What a root turned out to be.
    package struct Root: Equatable, Sendable {
        package let cid: CID
        /// `nil` when it is not UnixFS: dag-cbor, or dag-pb with other contents.
        package let kind: EntryKind?

        /// Length of the root's block plus the Tsizes of its links, as `ipfs add` prints it. For
        /// codecs without Tsizes it is the length of the block alone.
        package let cumulativeByteCount: UInt64

        /// Length of the file below, `nil` when the root is none.
        package let fileByteCount: Int?

        package init(
            cid: CID, kind: EntryKind?, cumulativeByteCount: UInt64, fileByteCount: Int?
        ) {
            self.cid = cid
            self.kind = kind
            self.cumulativeByteCount = cumulativeByteCount
            self.fileByteCount = fileByteCount
        }
    }

    /// What is taken from a block: with it, the block can be added again without its bytes.
    package struct Facts: Equatable, Sendable {
        package let links: [CID]
        /// What the block says of those roots that it is.
        package let roots: [Root]

        package init(links: [CID], roots: [Root]) {
            self.links = links
            self.roots = roots
        }
    }

    /// What `add` did with a block.
    package enum Addition: Equatable, Sendable {
        /// To be stored.
        case new(Facts)
        /// Added before, under this CID or the other CID version.
        case duplicate
        /// An identity CID: there is nothing to store.
        case identity
    }

    private(set) var roots: [CID] = []
    var described: [Root?] = []
    var rootIndices: [Key32: [Int]] = [:]

    let keys: CIDKeys
    private let blocks: SpillTable
    let linkLists: LinkListFile
    let scratch: any ScratchSpace

    var search = Search()

    /// Whether the links of added blocks are ignored until `addLinks` supplies them. A caller that has
    /// most of their targets elsewhere then pays no table entry for those.
    package var defersLinks = false

    /// Linked or named as a root, but not added so far.
    private(set) var awaitedCount = 0

    /// Blocks added so far, without duplicates and identity CIDs.
    package private(set) var blockCount = 0

    /// A block arrived before any link to it, so only a walk can show whether a root reaches it.
    private var hasUnawaitedBlocks = false

    /// Whether the CAR has blocks that none of its roots reaches. Valid after `finish`.
    package private(set) var hasUnreachableBlocks = false

    /// - Parameters:
    ///   - roots: As the CAR header names them.
    ///   - seed: A random number: the uploader must not foresee how the table is laid out.
    /// - Throws: `noRoots` when there are none.
    package init(
        roots: [CID], scratch: any ScratchSpace, seed: UInt64
    ) throws(CARImportError) {
        guard !roots.isEmpty else { throw .noRoots }
        self.scratch = scratch
        keys = CIDKeys(seed: seed)
        blocks = SpillTable(
            scratch: scratch, memoryEntryLimit: 1 << 16,
            filterByteLimit: SpillTable.perBlockFilterByteLimit, seed: seed)
        do {
            linkLists = LinkListFile(try scratch.makeFile())
        } catch {
            throw .scratch(error)
        }
        for root in roots { try addRoot(root) }
    }

    /// Adds a root from the header of a further CAR. If its block came earlier, its kind and size
    /// stay unknown.
    package mutating func addRoot(_ root: CID) throws(CARImportError) {
        var description: Root?
        if root.isIdentity {
            description = try root.withIdentityBlock { (block) throws(CARImportError) in
                try Self.describe(root, block)
            }
        } else {
            let key = keys.key(of: root.asV1)
            rootIndices[key, default: []].append(roots.count)
            if try lookup(key)?.isPresent == true {
                description = Root(cid: root, kind: nil, cumulativeByteCount: 0, fileByteCount: nil)
            }
        }
        roots.append(root)
        described.append(description)
        try expect([root])
    }

    /// Takes a block that was verified against its CID.
    ///
    /// - Parameter block: The bytes; not kept.
    /// - Throws: `malformedBlock`, `codecWithUnknownLinks` or `identityMismatch`. The import is over
    ///   then.
    package mutating func add(
        _ cid: CID, _ block: UnsafeRawBufferPointer
    ) throws(CARImportError) -> Addition {
        if cid.isIdentity {
            guard cid.withDigest({ $0.elementsEqual(block) }) else { throw .identityMismatch(cid) }
            return .identity
        }
        let key = keys.key(of: cid.asV1)
        let state = try lookup(key)
        if state?.isPresent == true { return .duplicate }

        let facts = Facts(
            links: try Self.links(of: cid, block),
            roots: try (rootIndices[key] ?? []).map { (index) throws(CARImportError) in
                try Self.describe(roots[index], block)
            })
        try note(cid, key, facts, isAwaited: state != nil)
        return .new(facts)
    }

    /// Takes a block that was new to another import of the same roots, in the same order.
    package mutating func addAgain(_ cid: CID, _ facts: Facts) throws(CARImportError) {
        let key = keys.key(of: cid.asV1)
        try note(cid, key, facts, isAwaited: try lookup(key) != nil)
    }

    private mutating func note(
        _ cid: CID, _ key: Key32, _ facts: Facts, isAwaited: Bool
    ) throws(CARImportError) {
        let links = defersLinks ? [] : facts.links
        let list = links.isEmpty ? nil : try append(links, of: cid)
        try store(key, .present(list: list))
        if isAwaited { awaitedCount -= 1 } else { hasUnawaitedBlocks = true }
        blockCount += 1
        for (index, root) in zip(rootIndices[key] ?? [], facts.roots) { described[index] = root }
        try expect(links)
    }

    /// Supplies the deferred links of an added block, except those that are known to be complete.
    /// Call it at most once per block, after the last `add` and before the search.
    package mutating func addLinks(_ links: [CID], of cid: CID) throws(CARImportError) {
        try store(keys.key(of: cid.asV1), .present(list: try append(links, of: cid)))
        try expect(links)
    }

    /// Whether the block has been added, under either CID version.
    package func contains(_ cid: CID) throws(CARImportError) -> Bool {
        try lookup(keys.key(of: cid.asV1))?.isPresent == true
    }

    /// Says what the roots are, once all blocks were added.
    ///
    /// - Throws: `missingRoot` or `missingBlock` when something below a root was not added.
    package mutating func finish() throws(CARImportError) -> [Root] {
        if awaitedCount > 0 || hasUnawaitedBlocks {
            hasUnreachableBlocks = try checkReachable() < blockCount
        }
        return described.map { root in
            guard let root else { preconditionFailure("a root that is present was described") }
            return root
        }
    }

    // MARK: Tables

    /// Notes that these blocks are wanted.
    private mutating func expect(_ links: [CID]) throws(CARImportError) {
        for cid in try Self.resolvingIdentities(links) {
            let key = keys.key(of: cid.asV1)
            if try lookup(key) == nil {
                try store(key, .awaited)
                awaitedCount += 1
            }
        }
    }

    func lookup(_ key: Key32) throws(CARImportError) -> BlockState? {
        do {
            return try blocks.lookup(SpillKey(key)).map(BlockState.init(bits:))
        } catch {
            throw .scratch(error)
        }
    }

    mutating func store(_ key: Key32, _ state: BlockState) throws(CARImportError) {
        do {
            try blocks.insert(SpillKey(key), state.bits)
        } catch {
            throw .scratch(error)
        }
    }

    func append(_ links: [CID], of cid: CID) throws(CARImportError) -> UInt64 {
        do {
            return try linkLists.append(links, of: cid)
        } catch {
            throw .scratch(error)
        }
    }
}
