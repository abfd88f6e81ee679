import Multiformats
import ShardPlanner

/// Looks up layers and what holds them.
extension PinsetState {
    /// Up to this size, a complete index and shard list cost less than another layer.
    package static let smallLayout = (blockCount: 1024, shardCount: 64)

    /// The layers of a stack, oldest first. Any other ID is its own only layer.
    package func layers(of id: UploadID) -> [UploadID] { stacks[id]?.layers ?? [id] }

    package func layer(_ id: UploadID) -> LayerSummary? {
        guard let manifest = manifests[id], !manifest.isIndex, manifest.owner != .releasing
        else { return nil }
        return LayerSummary(
            id: id, root: manifest.root ?? manifest.indexRoot, policy: manifest.combinedPolicy,
            shardCount: manifest.sealedCount, blockCount: Int(clamping: manifest.blockCount),
            payloadByteCount: Int(clamping: manifest.payloadByteCount))
    }

    package func holder(_ id: UploadID) -> LayerHolder? {
        if let stack = stacks[id], let version = stack.attributesOf.flatMap({ claim($0) }) {
            return LayerHolder(
                id: id, root: stack.root, layers: stack.layers, policy: version.options.policy,
                shardLimitByteCount: version.options.shardLimitByteCount, draft: nil)
        }
        if let name = stacks[id]?.draft,
            let write = draft(name)?.writes.first(where: { $0.id == id })
        {
            return LayerHolder(
                id: id, root: write.run, layers: write.layers, policy: write.policy,
                shardLimitByteCount: write.shardLimitByteCount, draft: name)
        }
        guard let pin = savedPin(using: id)?.record else { return nil }
        return LayerHolder(
            id: id, root: pin.root, layers: layers(of: id), policy: pin.options.policy,
            shardLimitByteCount: pin.options.shardLimitByteCount, draft: nil)
    }

    /// The stacks that list a layer, and the layer itself if it is a flat layout; ascending.
    package func holders(ofLayer id: UploadID) -> [UploadID] {
        guard let manifest = manifests[id] else { return [] }
        return (Array(manifest.stacks.ids) + (manifest.root == nil ? [] : [id])).sorted()
    }

    /// Whether a stack lists this layer.
    package func isInStack(_ layer: UploadID) -> Bool { manifests[layer]?.stacks.isEmpty == false }

    /// Layouts and draft writes, ascending.
    package var allStacks: [UploadID] { stacks.keys.sorted() }

    /// The layers that stacks list, ascending.
    package var allLayers: [UploadID] { Set(stacks.values.flatMap(\.layers)).sorted() }

    /// Some of the pinned roots that use a layer, the most recently pinned first.
    package func pinnedRoots(ofLayer id: UploadID, limit: Int) -> [CID] {
        let pins = roots(ofLayer: id).compactMap { cid in roots[cid].map { ($0.pinnedAt, cid) } }
        return pins.sorted(by: >).prefix(limit).map(\.1)
    }

    /// The shards of a layout that are unreadable or have a corrupt file.
    ///
    /// - Parameter offline: Defaults to `downPeers`.
    package func unusableShards(ofLayout id: UploadID, offline: Set<PeerID>? = nil) -> Set<CID> {
        unusableShards(inLayers: Set(layers(of: id)), offline: offline ?? downPeers)
    }

    private func unusableShards(inLayers layers: Set<UploadID>, offline: Set<PeerID>) -> Set<CID> {
        let groups = placements.irregularGroups(orOn: offline).filter { group in
            layers.contains { group.uses[$0] != nil }
                && !isReusable(sample(of: group), offline: offline)
        }
        return Set(groups.flatMap(cids(in:))).filter { cid in
            uses(of: cid).contains { layers.contains($0.upload) }
        }
    }

    /// The shards of a layout that have no intact file, even on a peer that is down.
    package func lostShards(ofLayout id: UploadID, without holders: Set<PeerID> = []) -> Set<CID> {
        lostShards(inLayers: layers(of: id), without: holders)
    }

    package func lostShards(of draft: Draft, without holders: Set<PeerID> = []) -> Set<CID> {
        lostShards(inLayers: draft.writes.flatMap(\.layers), without: holders)
    }

    private func lostShards(inLayers layers: [UploadID], without holders: Set<PeerID> = []) -> Set<
        CID
    > {
        unusableShards(inLayers: Set(layers), offline: holders).filter { cid in
            shard(cid).map { strength(of: $0, offline: holders) } == 0
        }
    }

    /// The flat layouts and the layers of stacks that have a shard which cannot be read now, ascending.
    package var layersWithUnreadableShards: [UploadID] {
        let down = downPeers
        let groups = placements.irregularGroups(orOn: down).filter {
            $0.placement.kind == .data && strength(of: sample(of: $0), offline: down) == 0
        }
        return Set(groups.flatMap(\.uses.keys)).filter { !holders(ofLayer: $0).isEmpty }.sorted()
    }

    /// Whether a version with these options can list the layers of a layout.
    ///
    /// The layers must be worth sharing, and may hold nothing that is foreign to the dataset.
    package func mayShareLayers(of id: UploadID, with options: UploadOptions) -> Bool {
        guard rules.hasClaims, let pin = savedPin(using: id)?.record,
            let layout = pin.layouts.first(where: { $0.upload == id }),
            layout.blockCount > Self.smallLayout.blockCount
                || layout.shardCount > Self.smallLayout.shardCount
        else { return false }
        return mayListLayers(of: id, with: options)
    }
}
