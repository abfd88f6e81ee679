import Multiformats
import ShardPlanner

/// Keeps the shard layouts of a pin for as long as they hold blocks or replicas that it needs.
extension PinsetState {
    /// The sealed shards of an open upload or of a layout, in order.
    package func shards(ofUpload upload: UploadID) -> [ShardRecord] {
        (manifests[upload]?.entries ?? []).compactMap { entry in
            if case .sealed(let cid) = entry { shards[cid] } else { nil }
        }
    }

    /// The shards of a root, followed by those retained for unreachable CAR blocks; `nil` if the
    /// root is not pinned.
    package func allShards(ofRoot cid: CID) -> [ShardRecord]? {
        var seen: Set<CID> = []
        return root(cid)?.permanentLayouts.flatMap { shards(ofUpload: $0.upload) }
            .filter { seen.insert($0.description.cid).inserted }
    }

    /// Roots for which `releaseReplacedLayouts` would release a layout, ascending.
    package var rootsWithReplacedLayouts: [CID] {
        roots.values.filter { pin in pin.retained.contains { isReplaced($0, in: pin) } }
            .map(\.root).sorted()
    }

    mutating func releaseReplacedLayouts(_ cid: CID) -> Outcome {
        if let pin = roots[cid] { store(pin) }
        return .done
    }

    /// Saves a new or changed pin, applies its policy to its shards and releases unneeded layouts.
    mutating func store(_ record: RootRecord) {
        var pin = record
        pin.retained.removeAll { isReplaced($0, in: record) }
        let previous = roots.updateValue(pin, forKey: pin.root)
        dirty.roots.append(pin.root)
        if let previous { removeFromIndexes(previous) }
        addRoot(pin.root, clusterDAG: pin.clusterDAG)
        for upload in pin.uploads {
            manifests[upload]?.root = pin.root
            setPolicy(pin.options.policy, of: upload)
        }
        let candidates = Set(record.uploads + (previous?.uploads ?? []))
        for upload in candidates.subtracting(pin.uploads).sorted() { _ = releaseManifest(upload) }
    }

    /// The lowest number of intact replicas on live peers among the shards of a layout.
    func leastReplicaCount(of layout: ShardLayout) -> Int {
        shards(ofUpload: layout.upload).map { shard in
            shard.copies.count { $0.isGood && peers[$0.peer]?.isUp == true }
        }.min() ?? .max
    }

    /// Whether releasing a retained layout costs no block, and no replica that the pin asks for.
    private func isReplaced(_ layout: ShardLayout, in pin: RootRecord) -> Bool {
        guard layout.hasOnlyReachableBlocks else { return false }
        let held = shards(ofUpload: layout.upload).map { $0.copies.count(where: \.isGood) }.max()
        let needed = min(held ?? 0, Replication(pin.options.policy).maximum)
        return leastReplicaCount(of: pin.layout) >= max(1, needed)
    }

    private mutating func setPolicy(_ policy: AllocationPolicy, of upload: UploadID) {
        guard manifests[upload]?.policy != policy else { return }
        manifests[upload]?.policy = policy
        for shard in shards(ofUpload: upload) {
            let strictest = strictestReplication(of: shard.uses)
            guard strictest != Replication(shard) else { continue }
            let cid = shard.description.cid
            shards[cid]?.replicationMin = strictest.recordedMinimum
            shards[cid]?.replicationMax = strictest.recordedMaximum
            dirty.shards.append(cid)
        }
    }
}
