import Multiformats
import ShardPlanner

/// Keeps the shard layouts of a pin for as long as they hold blocks or replicas that it needs.
extension PinsetState {
    /// The sealed shards of an open upload or of a layout, in order.
    ///
    /// - Parameters:
    ///   - number: The first shard number.
    ///   - limit: How many shard numbers to include.
    package func shards(
        ofUpload upload: UploadID, from number: Int = 0, limit: Int = .max
    ) -> [ShardRecord] {
        shardCIDs(ofUpload: upload, from: number, limit: limit).compactMap { shards[$0] }
    }

    package func shard(ofUpload upload: UploadID, number: Int) -> ShardRecord? {
        number < 0 ? nil : shards(ofUpload: upload, from: number, limit: 1).first
    }

    package func shardCIDs(ofUpload upload: UploadID) -> [CID] {
        shardCIDs(ofUpload: upload, from: 0, limit: .max)
    }

    func shardCIDs(ofUpload id: UploadID, from number: Int, limit: Int) -> [CID] {
        shardCIDs(
            in: layers(of: id), skipping: stacks[id]?.repeated ?? [:], from: number, limit: limit)
    }

    /// Saves a new or changed pin, applies its policy to its shards and releases unneeded layouts.
    ///
    /// - Parameter verified: A layout whose shards have just been read or written.
    mutating func store(_ record: RootRecord, verified: UploadID? = nil) {
        var pin = settled(record, verified: verified)
        passGuard(releasing: record.layouts.filter { !pin.uploads.contains($0.upload) }, of: pin)
        // Charges depend on which layout is the current one.
        if rules.hasClaims, pin.layouts != record.layouts {
            pin.summarize(claims(summarizing: pin))
        }
        let previous = roots[pin.root]
        setPin(pin)
        let candidates = Set(record.uploads + (previous?.uploads ?? []))
        for upload in candidates.subtracting(pin.uploads).sorted() { _ = releaseManifest(upload) }
        regroup()
    }

    /// Applies the policy and quota of a pinned or restorable root to its shards and indexes.
    mutating func attachLayouts(of root: RootRecord, isPinned: Bool) {
        effects.changes.add(root)
        for layout in root.layouts {
            if let stack = root.stack(of: layout, isPinned: isPinned) {
                setStack(stack, for: layout.upload)
            } else {
                assign(
                    layout.upload, to: root.manifestOwner(of: layout, isPinned: isPinned),
                    root.options.policy, claimPolicies: root.claimPolicies)
            }
        }
        regroup()
    }
}
