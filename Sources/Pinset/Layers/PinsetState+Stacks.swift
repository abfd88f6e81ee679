import Multiformats
import ShardPlanner

/// Keeps layers for as long as stacks list them, and applies the stacks' terms to their shards.
extension PinsetState {
    /// The part of a shard's placement that one of its layers determines.
    private struct LayerState: Equatable {
        var policies: [AllocationPolicy]
        var isPinned: Bool
        var chargedOwners: Set<String>
        var removedOwners: Set<String>
        /// `nil` if the layer has several.
        var roots: [CID]?
    }

    package static let stackLayerLimit = 4096

    /// Saves or, for `nil`, deletes a stack. Layers that nothing needs any more are released.
    ///
    /// - Returns: The shards that were deleted, and the size of their files.
    @discardableResult
    mutating func setStack(_ new: LayerStack?, for id: UploadID) -> (
        shardCount: Int, byteCount: Int
    ) {
        let old = stacks[id]
        if old?.layers == new?.layers, old?.terms == new?.terms, old?.draft == new?.draft {
            return (0, 0)
        }
        let (listed, dropped) = (
            new?.layers ?? [], Set(old?.layers ?? []).subtracting(new?.layers ?? [])
        )
        if let old, !dropped.isEmpty { noteRelease(byStack: id, old) }
        let affected = listed + dropped.sorted()
        let before = affected.map(layerState)
        link(new, as: id)
        effects.changes.layouts.insert(id)
        effects.changes.layouts.formUnion(Set(listed).symmetricDifference(old?.layers ?? []))
        var deleted = (shardCount: 0, byteCount: 0)
        for (layer, previous) in zip(affected, before) {
            if manifests[layer]?.owner == .base, manifests[layer]?.stacks.isEmpty == true {
                // An open upload may hold the layer, and expects it to keep its redundancy.
                layerTable.setPolicy(.combining(previous.policies), of: layer)
                let released = releaseManifest(layer)
                deleted.shardCount += released.shardCount
                deleted.byteCount += released.byteCount
            }
            let current = layerState(layer)
            if current != previous {
                refreshShards(of: layer, keepsPolicies: current.policies == previous.policies)
            }
            refreshDerived(ofLayer: layer)
        }
        return deleted
    }

    /// Records which layers a stack lists, without updating their shards.
    mutating func link(_ stack: LayerStack?, as id: UploadID) {
        layerTable.link(stack.map(describingShards), as: id)
    }

    /// Must follow every change to a layer's users or index.
    mutating func refreshDerived(ofLayer id: UploadID) {
        updateIndexNeed(of: id, root: manifests[id]?.root)
        updateOverheads(ofLayer: id)
    }

    /// The pinned and restorable roots that use a layer.
    func roots(ofLayer id: UploadID, limit: Int = .max) -> Set<CID> {
        guard let manifest = manifests[id] else { return [] }
        var found = Set(manifest.root.map { [$0] } ?? [])
        for stack in manifest.stacks.ids {
            guard found.count < limit else { break }
            if let root = stacks[stack]?.storedRoot { found.insert(root) }
        }
        return found
    }

    private func layerState(_ id: UploadID) -> LayerState {
        let (manifest, roots) = (manifests[id], roots(ofLayer: id, limit: 2))
        return LayerState(
            policies: manifest?.policies ?? [], isPinned: manifest?.isPinned ?? false,
            chargedOwners: manifest?.chargedOwners ?? [],
            removedOwners: manifest?.removedOwners ?? [],
            roots: roots.count > 1 ? nil : Array(roots))
    }
}

extension RootRecord {
    /// `nil` for a flat layout.
    func stack(of layout: ShardLayout, isPinned: Bool) -> LayerStack? {
        guard !layout.layers.isEmpty else { return nil }
        let terms = StackTerms(
            kind: isPinned ? .pinned : .restorable,
            policies: claimPolicies.isEmpty ? [options.policy] : claimPolicies,
            chargedOwners: isPinned ? layout.claims?.owners ?? [] : owner.map { [$0] } ?? [])
        return LayerStack(layers: layout.layers, root: root, terms: terms)
    }
}
