import Importer
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Finds one block, trying the cheapest places first: the read's index, the local catalogue, other
/// indexes, then all peers. A confined reader uses only the indexes of the roots that it may see.
final class BlockLookup {
    /// How many versions a confined reader searches besides those that it has used or was told of.
    private static let searchedVersionLimit = 256

    private let cid: CID
    private let dataset: DatasetReader
    private let reader: BlockReader
    /// The layers of each index that has responded since the state was last refreshed.
    private var consulted: Set<[UploadID]> = []
    private var indexedFailure: (any Error)?
    private var localFailure: (any Error)?
    private var peerFailures = ReadFailure()

    init(_ cid: CID, in dataset: DatasetReader) {
        self.cid = cid
        self.dataset = dataset
        reader = dataset.reader
    }

    private var environment: ReadEnvironment { reader.environment }

    func run() async throws -> ByteBuffer {
        // Cells of different shards can have the same checksum, so it selects no content.
        guard !cid.isCellChecksum else { throw BlockReadError.notFound(cid) }
        var applied = environment.driver.position.applied
        // A root may just have been committed, or its shards moved, compacted or converted.
        for _ in 0..<2 {
            if let bytes = try await searchEverywhere() {
                if let localFailure, !(localFailure is BlockUnavailable) {
                    environment.whenDamaged(localFailure)
                }
                return bytes
            }
            // Only a confirmed absence needs quorum. Other failures are reported without it.
            let needsQuorum = environment.network != nil && peerFailures.isEmpty
            let level: ReadLevel = needsQuorum ? .linearizable : .plain
            let current = try await environment.driver.read(level) { $0.appliedIndex }
            if current == applied { break }
            applied = current
        }
        if let indexedFailure, indexedFailure is BlockUnavailable { throw indexedFailure }
        if let localFailure, localFailure is BlockUnavailable { throw localFailure }
        guard peerFailures.isEmpty else { throw peerFailures.error(for: cid) }
        throw localFailure ?? indexedFailure ?? BlockReadError.notFound(cid)
    }

    private func searchEverywhere() async throws -> ByteBuffer? {
        (consulted, indexedFailure, localFailure, peerFailures) = ([], nil, nil, ReadFailure())
        let hints = dataset.hints
        if let index = hints.index, let bytes = try await read(using: index) { return bytes }
        if let bytes = try await readUsingCurrentIndex() { return bytes }
        if dataset.explicitLayers != nil { return nil }
        if let token = reader.restrictedToken { return try await searchRoots(visibleTo: token) }
        if let bytes = try await readLocally() { return bytes }
        if let bytes = try await read(under: [dataset.root] + hints.roots) { return bytes }
        let search = try await PeerSearch(cid, environment)
        if let peer = hints.peer, let bytes = try await search.guess(peer) { return bytes }
        if let bytes = try await read(under: reader.indexes.recentRoots) { return bytes }
        if let bytes = try await reader.listNodes.codedShardNode(cid, from: reader.shards) {
            return bytes
        }
        if let bytes = try await read(under: reader.rootsInLocalIndexes(listing: cid)) {
            return bytes
        }
        if let bytes = try await searchPeers(search) { return bytes }
        if let bytes = try await read(under: unindexedRoots()) { return bytes }
        return try await readFromLostReplicas()
    }

    /// A replica with a corrupt header or index is in no catalogue, so only a scan finds its blocks.
    private func readFromLostReplicas() async throws -> ByteBuffer? {
        guard indexedFailure == nil else { return nil }
        let layout = try await environment.driver.read { [root = dataset.root] state -> UploadID? in
            guard let pin = state.root(root), pin.layout.layers.isEmpty,
                state.index(ofLayout: pin.upload) == nil
            else { return nil }
            return state.lostShards(ofLayout: pin.upload).isEmpty ? nil : pin.upload
        }
        guard let layout else { return nil }
        // The failures of the earlier steps name the block and the cause.
        defer { indexedFailure = nil }
        return try await read(using: reader.indexes.derived(root: dataset.root, layout: layout))
    }

    private func readUsingCurrentIndex() async throws -> ByteBuffer? {
        // A concurrent lookup may have refreshed it already.
        guard let index = try await dataset.refreshIndex() ?? dataset.hints.index,
            !consulted.contains(index.layerIDs)
        else { return nil }
        if dataset.explicitLayers != nil { indexedFailure = nil }
        return try await read(using: index)
    }

    /// Depends on nothing outside those roots, so a failure reveals nothing about other datasets.
    private func searchRoots(visibleTo token: TokenRecord) async throws -> ByteBuffer? {
        let likely = [dataset.root, cid] + reader.rootsInUse.roots(of: token.id)
        if let bytes = try await read(within: likely, visibleTo: token) { return bytes }
        let newest = try await environment.driver.read {
            $0.newestRoots(visibleTo: token, limit: Self.searchedVersionLimit)
        }
        return try await read(within: newest, visibleTo: token)
    }

    private func read(within roots: [CID], visibleTo token: TokenRecord) async throws -> ByteBuffer?
    {
        for root in roots {
            let pin = try await environment.driver.read(.committed) {
                $0.visibleRoot(root, for: token)
            }
            guard let pin,
                let bytes = try await read(reachableFrom: pin, visibleTo: token)
            else { continue }
            reader.rootsInUse.noteUse(of: pin.root, by: token.id)
            return bytes
        }
        return nil
    }

    private func read(reachableFrom pin: RootRecord, visibleTo token: TokenRecord) async throws
        -> ByteBuffer?
    {
        let isLinkedStart =
            cid == dataset.start && reader.linkedBlocks.contains(cid, below: pin.root)
        let isLinked = isLinkedStart || dataset.hints.isStartLinked
        guard let bytes = try await read(from: pin, visibleTo: token, isLinked: isLinked) else {
            return nil
        }
        if isLinkedStart {
            dataset.updateHints { $0.isStartLinked = true }
            reader.linkedBlocks.addLinks(of: cid, bytes, below: pin.root)
        }
        return bytes
    }

    /// - Parameter isLinked: The block is known to be reachable. Otherwise an index that also lists
    ///   deleted or foreign blocks can only rule it out.
    private func read(from pin: RootRecord, visibleTo token: TokenRecord, isLinked: Bool)
        async throws -> ByteBuffer?
    {
        let (layers, stored, isVisible) = try await environment.driver.read(.committed) {
            [reader] state in
            (
                state.layers(of: pin.upload),
                reader.indexes.stored(root: pin.root, layout: pin.upload, isExact: true, in: state),
                state.maySeeIndexedBlocks(of: pin.layout, with: token)
            )
        }
        guard !consulted.contains(layers), !consulted.contains([pin.upload]) else { return nil }
        if let stored, isLinked || isVisible {
            if let bytes = try await read(using: stored) { return bytes }
        } else if let stored, try await locate(using: stored, excluding: []) != nil {
            consulted.remove(layers)
        }
        guard !consulted.contains(layers) else { return nil }
        // Another stack may have the same layers, and reach other blocks.
        consulted.insert([pin.upload])
        do {
            return try await read(using: reader.indexes.derived(reachableFrom: pin))
        } catch BlockReadError.notFound {
            // The layout was released during the scan.
            return nil
        } catch  where error is BlockUnavailable || error is BlockDamaged {
            indexedFailure = indexedFailure ?? error
            return nil
        }
    }

    private func readLocally() async throws -> ByteBuffer? {
        let found: (bytes: ByteBuffer, shard: CID?)
        do {
            found = try await reader.localBlock(cid, leases: dataset.leases)
        } catch BlockReadError.notFound {
            return nil
        } catch {
            if case BlockReadError.tooLarge = error { throw error }
            if BlockCodec.isUnavailable(error) { throw error }
            localFailure = error
            return nil
        }
        if let shard = found.shard, DAGLinks.canHold(cid.codec), dataset.hints.roots.isEmpty {
            try await adoptIndex(of: environment.driver.read { $0.pinnedRoots(using: shard) })
        }
        return found.bytes
    }

    /// Lets the rest of a read by bare CID use the index of a root that contains it.
    private func adoptIndex(of roots: [CID]) async throws {
        let index = try await environment.driver.read { [reader] state -> IndexHandle? in
            guard let root = roots.first, let pin = state.root(root) else { return nil }
            return reader.indexes.stored(root: root, layout: pin.upload, in: state)
        }
        dataset.updateHints { ($0.roots, $0.index) = (roots, index) }
    }

    private func searchPeers(_ search: PeerSearch) async throws -> ByteBuffer? {
        let (bytes, failures) = try await search.run { roots in
            try await read(under: roots)
        } found: { peer in
            dataset.updateHints { $0.peer = peer }
        }
        peerFailures = failures
        return bytes
    }

    /// Coded shards are in no catalogue, so without a stored index only a scan finds their blocks.
    private func unindexedRoots() async throws -> [CID] {
        try await environment.driver.read {
            [environment, unreachable = peerFailures.unreachable] state in
            guard state.fragmentCount > 0 else { return [] }
            let lost = state.withDisks(unreachable).union(environment.downPeers(in: state))
            let unindexed = state.layoutsNeedingIndex(lost: lost, limit: .max)
            let coded = Set(unindexed.isEmpty ? [] : state.codedLayouts.map(\.layout))
            return unindexed.filter { coded.contains($0.layout) }.flatMap {
                state.pinnedRoots(ofLayer: $0.layout, limit: 1)
            }
        }
    }

    private func read(under roots: [CID]) async throws -> ByteBuffer? {
        guard !roots.isEmpty else { return nil }
        for pin in try await environment.driver.read({ state in roots.compactMap { state.root($0) }
        }) {
            for layout in pin.uploads {
                if let bytes = try await read(under: pin.root, layout: layout) { return bytes }
            }
        }
        return nil
    }

    private func read(under root: CID, layout: UploadID) async throws -> ByteBuffer? {
        let (layers, stored) = try await environment.driver.read { [reader] in
            ($0.layers(of: layout), reader.indexes.stored(root: root, layout: layout, in: $0))
        }
        guard !consulted.contains(layers) else { return nil }
        if let stored, let bytes = try await read(using: stored) { return bytes }
        guard consulted.insert(layers).inserted else { return nil }
        let isCoded = try await environment.driver.read { state in
            state.fragmentCount > 0
                && state.shards(ofUpload: layout).contains { !$0.codings.isEmpty }
        }
        guard isCoded else { return nil }
        return try await read(using: reader.indexes.derived(root: root, layout: layout))
    }

    /// Tries each copy of the block that the index lists.
    private func read(using index: IndexHandle) async throws -> ByteBuffer? {
        var failed: Set<CID> = []
        while let found = try await locate(using: index, excluding: failed) {
            let block = found.location
            if let bytes = found.node == nil ? try await fetch(block) : found.node {
                dataset.updateHints { ($0.index, $0.roots) = (index, [index.root]) }
                if dataset.explicitLayers == nil { reader.indexes.noteUse(of: index.root) }
                return bytes
            }
            failed.insert(block.shard)
            index.avoid([block.shard])
        }
        indexedFailure = indexedFailure ?? index.gap
        return nil
    }

    private func locate(using index: IndexHandle, excluding shards: Set<CID>) async throws
        -> FoundBlock?
    {
        do {
            let found = try await index.find(cid, excluding: shards)
            if !index.isPartial { consulted.insert(index.layerIDs) }
            return found
        } catch {
            try dataset.abandon(index)
            // The layer was released during the scan.
            if case BlockReadError.notFound = error { return nil }
            if index.isLastResort { indexedFailure = indexedFailure ?? error }
            return nil
        }
    }

    private func fetch(_ block: LocatedBlock) async throws -> ByteBuffer? {
        switch try await reader.shards.outcome(of: block) {
        case .success(let bytes): return bytes
        case .failure(let failure):
            // A shard that has lost all of its holders is still in the state, unlike a deleted one.
            let isStored = try await environment.driver.read { $0.shard(block.shard) != nil }
            if isStored || !failure.isEmpty || failure.scheme != nil {
                indexedFailure = failure.error(for: cid)
            }
            return nil
        }
    }
}
