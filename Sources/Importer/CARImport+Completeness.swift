import Multiformats
import Spill

/// Walks from the roots over the recorded links, after the last block has been added.
extension CARImport {
    /// A breadth-first search that pauses at each missing block.
    struct Search {
        /// The unvisited links of `parent`, in reverse order.
        var links: [CID] = []
        var visitedRootCount = 0
        /// `nil` while the roots are visited.
        var parent: CID?
        /// Offsets of link lists. It is a scratch file because it may hold every block.
        var queue: (any ScratchFile)?
        var queuePosition: UInt64 = 0
        /// Blocks of the CAR that have been reached.
        var reachedCount = 0
    }

    /// The next block that a root reaches and the CAR omits. Each is returned once.
    ///
    /// `finish` accepts such a block, so the caller must have it elsewhere, and must `descend` into
    /// it if it is a root or may have links.
    package mutating func nextMissingBlock() throws(CARImportError) -> CID? {
        while let cid = try nextLink() {
            if cid.isIdentity {
                search.links += try Self.resolvingIdentities([cid]).reversed()
                continue
            }
            let key = keys.key(of: cid.asV1)
            var state = try lookup(key) ?? .awaited
            if state.isReached { continue }
            state.isReached = true
            try store(key, state)
            guard state.isPresent else { return cid }
            search.reachedCount += 1
            if let list = state.list { try enqueue(list) }
        }
        return nil
    }

    /// Whether any link or root has no block, reachable or not.
    package var mayMissBlocks: Bool { awaitedCount > 0 }

    /// Whether an added block has not been reached by the search so far.
    package var hasUnreachedBlocks: Bool { search.reachedCount < blockCount }

    package func isRoot(_ cid: CID) -> Bool { rootIndices[keys.key(of: cid.asV1)] != nil }

    /// Extends the search to the links of a missing block.
    ///
    /// - Returns: The links that it has skipped, for `isMissing(skipped:)`.
    @discardableResult
    package mutating func descend(
        into cid: CID, _ block: UnsafeRawBufferPointer, skippingRawBlocks: Bool = false
    ) throws(CARImportError) -> [CID] {
        for index in rootIndices[keys.key(of: cid.asV1)] ?? [] {
            described[index] = try Self.describe(roots[index], block)
        }
        func isSkipped(_ link: CID) -> Bool {
            skippingRawBlocks && link.codec == .raw && !link.isIdentity
        }
        let links = try Self.links(of: cid, block)
        let followed = links.filter { !isSkipped($0) }
        if !followed.isEmpty { try enqueue(append(followed, of: cid)) }
        return links.filter(isSkipped)
    }

    /// Reaches a skipped block without a table entry. Call it once per block, when the search has ended.
    ///
    /// - Returns: Whether `nextMissingBlock` would have returned it.
    package mutating func isMissing(skipped cid: CID) throws(CARImportError) -> Bool {
        let state = try lookup(keys.key(of: cid)) ?? .awaited
        guard !state.isReached else { return false }
        if state.isPresent { search.reachedCount += 1 }
        return !state.isPresent
    }

    /// Completes the search, and fails if it finds another missing block.
    ///
    /// - Returns: The number of added blocks that a root reaches.
    mutating func checkReachable() throws(CARImportError) -> Int {
        guard let missing = try nextMissingBlock() else { return search.reachedCount }
        try reject(missing)
    }

    /// Fails the import because the caller does not have the latest missing block either.
    package mutating func reject(_ missing: CID) throws(CARImportError) -> Never {
        guard let parent = search.parent else { throw .missingRoot(missing) }
        var otherCount = 0
        while try nextMissingBlock() != nil { otherCount += 1 }
        throw .missingBlock(missing, linkedFrom: parent, others: otherCount)
    }

    private mutating func nextLink() throws(CARImportError) -> CID? {
        if let link = search.links.popLast() { return link }
        if search.visitedRootCount < roots.count {
            search.visitedRootCount += 1
            return roots[search.visitedRootCount - 1]
        }
        let position = search.queuePosition
        guard let queue = search.queue, position < queue.byteCount else { return nil }
        do {
            var offset: UInt64 = 0
            try withUnsafeMutableBytes(of: &offset) { try queue.read(at: position, into: $0) }
            let list = try linkLists.read(at: offset)
            search.queuePosition += 8
            search.parent = list.cid
            search.links = list.links.reversed()
        } catch {
            throw .scratch(error)
        }
        return search.links.popLast()
    }

    private mutating func enqueue(_ list: UInt64) throws(CARImportError) {
        do {
            let queue = try search.queue ?? scratch.makeFile()
            search.queue = queue
            _ = try withUnsafeBytes(of: list) { try queue.append($0) }
        } catch {
            throw .scratch(error)
        }
    }
}
