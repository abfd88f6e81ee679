import Multiformats
import ShardPlanner

/// Replaces the base of a compaction upload with the shards of that upload.
package struct LayoutSwitch: Equatable, Sendable {
    package var upload: UploadID
    package var clusterDAG: CID
    package var shardCount: Int
    /// The bytes of the blocks that the root needs.
    package var liveByteCount: Int

    package init(upload: UploadID, clusterDAG: CID, shardCount: Int, liveByteCount: Int) {
        self.upload = upload
        self.clusterDAG = clusterDAG
        self.shardCount = shardCount
        self.liveByteCount = liveByteCount
    }
}

/// The atomic last step of a compaction (RFC 0020).
extension PinsetState {
    /// Layouts of pinned and restorable roots whose shards hold blocks that they do not need.
    package var layoutsWithDeadBlocks: [RootLayout] {
        rootIndex.layoutsWithDeadBlocks.sorted().compactMap { id in
            root(ofLayout: id).map { RootLayout(root: $0, layout: id) }
        }
    }

    mutating func switchLayouts(
        _ switches: [LayoutSwitch], layers: [LayerSwitch] = [], retiring: [CID]
    ) throws(Refusal) -> Outcome {
        var replacements: [(old: UploadID, new: ShardLayout)] = []
        for item in switches.sorted(by: { $0.upload < $1.upload }) {
            replacements.append(try replacement(for: item))
        }
        let replaced = Set(replacements.map(\.old))
        let ended =
            switches.map { ($0.upload, $0.shardCount) } + layers.map { ($0.upload, $0.shardCount) }
        guard replaced.count == switches.count, Set(ended.map(\.0)).count == ended.count else {
            throw .badArgument("a compaction replaces each layout once")
        }
        let plan = try planRelayering(layers, flat: replacements.map { ($0.old, $0.new.upload) })
        for user in Set(retiring.flatMap { uses(of: $0).map(\.upload) }).subtracting(replaced) {
            guard isUnused(user, after: plan) else { throw .compactionOutdated }
        }
        if rules.enforcesGuard {
            let old = replaced.union(layers.flatMap { uploads[$0.upload]?.options.sources ?? [] })
            // A switch that retires no shard has only chosen among copies, by their `CopyRank`.
            let written =
                retiring.isEmpty
                ? []
                : Set(ended.flatMap { shardCIDs(ofUpload: $0.0) })
                    .subtracting(old.flatMap(shardCIDs(ofUpload:)))
            let holders = plan.changedStacks + replaced
            guard passGuard(switching: holders, from: retiring, to: Array(written)) else {
                throw .compactionOutdated
            }
        }
        // Uploads that end in one command end in the order of their IDs, as after a restart.
        for (id, shardCount) in ended.sorted(by: <) {
            truncate(id, to: shardCount)
            end(id, .completed(at: logTime))
        }
        apply(plan)
        for (old, new) in replacements {
            replaceLayout(old, with: new)
            _ = releaseManifest(old)
        }
        for item in layers {
            layerTable.setIndexRoot(item.root, of: item.upload)
            _ = releaseManifest(item.upload)
        }
        return .done
    }

    private func isUnused(_ layer: UploadID, after plan: Relayering) -> Bool {
        guard let manifest = manifests[layer], manifest.owner != .releasing else { return true }
        guard manifest.owner == .base, !isBase(layer) else { return false }
        if manifest.stacks.isEmpty {
            return rules.replacesLayersInUse && openUploads(keeping: [layer]).isEmpty
        }
        return manifest.stacks.ids.allSatisfy { plan.layers(of: $0)?.contains(layer) == false }
    }

    private func replacement(
        for item: LayoutSwitch
    ) throws(Refusal) -> (old: UploadID, new: ShardLayout) {
        let options = try openRecord(item.upload, for: .compaction).options
        guard let old = options.base, !isBase(old), let pin = savedPin(using: old)?.record,
            pin.options.policy == options.policy,
            var layout = pin.layouts.first(where: { $0.upload == old }), layout.layers.isEmpty
        else { throw .compactionOutdated }
        guard item.shardCount >= 1 else { throw .badArgument("a compacted layout needs a shard") }
        // The root has these shards already, so a salvage need not wait for their repair.
        let inherited = rules.salvagesLayouts ? Set(shardCIDs(ofUpload: old)) : []
        let content = try completeContent(
            item.upload, shardCount: item.shardCount, inheriting: inherited)
        let hasCopies = rules.salvagesLayouts && content.blockCount > layout.blockCount
        try checkClusterDAG(of: item.upload, item.clusterDAG)
        layout.upload = item.upload
        layout.clusterDAG = item.clusterDAG
        layout.shardCount = item.shardCount
        layout.blockCount = content.blockCount
        layout.payloadByteCount = content.payloadByteCount
        // The conversion of a layout that reuses nothing yields one without dead blocks.
        if layout.liveByteCount != nil || !rules.compressesShards || hasCopies {
            layout.liveByteCount = min(item.liveByteCount, content.payloadByteCount)
        }
        return (old, layout)
    }

    mutating func replaceLayout(_ old: UploadID, with new: ShardLayout) {
        guard let pin = savedPin(using: old) else { return }
        var record = pin.record
        if record.upload == old {
            record.layout = new
            record.options.coordinator =
                uploads[new.upload]?.options.coordinator ?? record.options.coordinator
        }
        record.retained = record.retained.map { $0.upload == old ? new : $0 }
        guard let end = pin.removedUntil else { return setPin(record) }
        _ = takeRemoved(pin.record.upload)
        insertRemoved(RemovedRoot(record: record, end: end))
    }
}
