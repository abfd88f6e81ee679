import Multiformats
import ShardPlanner

/// The dataset index of a layout.
package struct IndexRecord: Equatable, Sendable {
    /// The upload whose shards are the index files.
    package var upload: UploadID
    /// No command depends on it.
    package var descriptor: [UInt8]

    static let uncheckedDescriptor: [UInt8] = [1]

    /// Whether a recovery has attached it without proof that it is this layer's. Reads verify every
    /// block, so they may use it. Compaction and bases must derive the index from the shards.
    package var isUnchecked: Bool { descriptor == Self.uncheckedDescriptor }
}

/// Dataset indexes (RFC 0018). An index is released with its layout and follows its policy.
extension PinsetState {
    private static let descriptorByteLimit = 64 << 10

    /// A small replicated root in one shard is found without an index.
    package static func needsIndex(shardCount: Int, blockCount: Int, policy: AllocationPolicy)
        -> Bool
    {
        isTooLargeToScan(shardCount: shardCount, blockCount: blockCount)
            || shardCount == 1 && policy.erasure != nil
    }

    /// Whether a layer of a draft needs an index. Its readers know the layer, so unlike a root it
    /// needs none to be found when it is coded.
    package static func isTooLargeToScan(shardCount: Int, blockCount: Int) -> Bool {
        shardCount > 1 || shardCount == 1 && blockCount > 256
    }

    package func index(ofLayout layout: UploadID) -> IndexRecord? { indexes[layout] }

    /// Layouts of pinned roots whose index is missing, has no intact replica or is unchecked,
    /// ascending. An unchecked index stays while it describes a shard that cannot be read.
    package func layoutsNeedingIndex(
        after: UploadID? = nil, lost: Set<PeerID> = [], limit: Int
    ) -> [RootLayout] {
        let unreadable = placements.irregularGroups(orOn: lost).filter {
            $0.placement.kind == .index && !sample(of: $0).hasGoodCopy(outside: lost)
        }
        let broken = layouts(indexedIn: unreadable).filter { id in after.map { $0 < id } ?? true }
        let missing = unindexedLayouts.elements(after: after).lazy.filter {
            indexes[$0] == nil
                || samples(ofUpload: $0).allSatisfy { strength(of: $0.shard, offline: lost) > 0 }
        }.prefix(limit)
        return Array(pinnedLayouts(broken.union(missing)).prefix(limit))
    }

    /// Layouts of pinned roots with an index file on a peer, ascending.
    package func indexedLayouts(on peer: PeerID) -> [RootLayout] {
        let groups = placements.groups(on: peer).filter { $0.placement.kind == .index }
        return pinnedLayouts(layouts(indexedIn: groups))
    }

    /// Layouts of pinned roots with an erasure-coded shard, ascending.
    package var codedLayouts: [RootLayout] {
        pinnedLayouts(Set(placements.groups { !$0.codings.isEmpty }.flatMap(\.uses.keys)))
    }

    mutating func attachIndex(
        _ index: IndexRecord, to layout: UploadID, shardCount: Int
    ) throws(Refusal) -> Outcome {
        _ = try openRecord(index.upload, for: .index)
        guard let data = manifests[layout], !data.isIndex, data.owner != .releasing else {
            throw .unknownUpload(layout)
        }
        guard shardCount >= 1, index.descriptor.count <= Self.descriptorByteLimit else {
            throw .badArgument("an index needs a shard, and a descriptor of at most 64 KiB")
        }
        _ = try completeContent(index.upload, shardCount: shardCount)
        truncate(index.upload, to: shardCount)
        replaceIndex(of: layout, with: index, data.combinedPolicy.forIndex)
        return .done
    }

    /// Ends the upload of the new index.
    mutating func replaceIndex(
        of layout: UploadID, with index: IndexRecord, _ policy: AllocationPolicy
    ) {
        discardIndex(of: layout)
        assign(index.upload, to: .layout(layout), policy)
        setIndex(index, of: layout)
        end(index.upload, .completed(at: logTime))
    }

    mutating func discardIndex(of layout: UploadID) {
        guard let index = indexes[layout] else { return }
        setIndex(nil, of: layout)
        _ = releaseManifest(index.upload)
    }

    mutating func updateIndexNeed(of id: UploadID, root: CID?) {
        unindexedLayouts.remove(id)
        guard indexes[id]?.isUnchecked ?? true, let manifest = manifests[id] else { return }
        // Another root's policy may have encoded the only shard of a small replicated root.
        let isCoded = shard(ofUpload: id, number: 0)?.codings.isEmpty == false
        // The small writes of a draft are merged soon, and are scanned until then.
        let isLarge = Self.isTooLargeToScan(
            shardCount: manifest.sealedCount, blockCount: Int(clamping: manifest.blockCount))
        // The index of a merged layer finds the blocks of the small ones that older versions keep.
        let isCovered = !isLarge && shard(ofUpload: id, number: 0)?.uses.count ?? 0 > 1
        if manifest.stacks.contains(.pinned) && !isCovered
            || manifest.stacks.contains(.draft) && isLarge
        {
            return unindexedLayouts.insert(id)
        }
        guard let root, let pin = roots[root],
            let layout = pin.layouts.first(where: { $0.upload == id })
        else { return }
        let isNeeded = Self.needsIndex(
            shardCount: layout.shardCount, blockCount: layout.blockCount, policy: pin.options.policy
        )
        if isNeeded || isCoded { unindexedLayouts.insert(id) }
    }

    /// Must follow each change to the number of layers that list a shard.
    mutating func updateIndexNeed(ofUsersOf cid: CID) {
        let uses = uses(of: cid)
        guard uses.count <= 2 else { return }
        for use in uses {
            guard let manifest = manifests[use.upload], manifest.entries.count == 1,
                manifest.stacks.contains(.pinned)
            else { continue }
            updateIndexNeed(of: use.upload, root: manifest.root)
        }
    }

    private mutating func setIndex(_ index: IndexRecord?, of layout: UploadID) {
        layerTable.setIndex(index, of: layout)
        effects.changes.layouts.insert(layout)
        refreshDerived(ofLayer: layout)
        if let root = manifests[layout]?.root { updateOverheads(ofRoot: root) }
    }

    private func layouts(indexedIn groups: [PlacementGroup]) -> Set<UploadID> {
        Set(
            groups.flatMap(\.uses.keys).compactMap { index -> UploadID? in
                if case .layout(let layout) = manifests[index]?.owner { layout } else { nil }
            })
    }

    private func pinnedLayouts(_ ids: Set<UploadID>) -> [RootLayout] {
        ids.sorted().compactMap { id -> RootLayout? in
            guard manifests[id]?.isPinned == true, let root = layer(id)?.root else { return nil }
            return RootLayout(root: root, layout: id)
        }
    }
}
