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
            manifests[id]?.root.map { RootLayout(root: $0, layout: id) }
        }
    }

    mutating func switchLayouts(_ switches: [LayoutSwitch], retiring: [CID]) throws(Refusal)
        -> Outcome
    {
        var replacements: [(old: UploadID, new: ShardLayout)] = []
        // Uploads that end in one command end in the order of their IDs, as after a restart.
        for item in switches.sorted(by: { $0.upload < $1.upload }) {
            replacements.append(try replacement(for: item))
        }
        let replaced = Set(replacements.map(\.old))
        guard replaced.count == switches.count else {
            throw .badArgument("a compaction replaces each layout once")
        }
        for use in retiring.flatMap({ uses(of: $0) }) where !replaced.contains(use.upload) {
            guard manifests[use.upload]?.owner == .releasing else { throw .compactionOutdated }
        }
        for (old, new) in replacements {
            truncate(new.upload, to: new.shardCount)
            end(new.upload, .completed(at: logTime))
            replaceLayout(old, with: new)
            _ = releaseManifest(old)
        }
        return .done
    }

    private func replacement(
        for item: LayoutSwitch
    ) throws(Refusal) -> (old: UploadID, new: ShardLayout) {
        let options = try openRecord(item.upload, for: .compaction).options
        guard let old = options.base, !isBase(old), let pin = savedPin(using: old)?.record,
            pin.options.policy == options.policy,
            var layout = pin.layouts.first(where: { $0.upload == old })
        else { throw .compactionOutdated }
        guard item.shardCount >= 1 else { throw .badArgument("a compacted layout needs a shard") }
        let content = try completeContent(item.upload, shardCount: item.shardCount)
        try checkClusterDAG(of: item.upload, item.clusterDAG)
        layout.upload = item.upload
        layout.clusterDAG = item.clusterDAG
        layout.shardCount = item.shardCount
        layout.blockCount = content.blockCount
        layout.payloadByteCount = content.payloadByteCount
        layout.liveByteCount = min(item.liveByteCount, content.payloadByteCount)
        return (old, layout)
    }

    private mutating func replaceLayout(_ old: UploadID, with new: ShardLayout) {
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
