import ShardPlanner

/// Decides which reused shards an edit waits for (RFC 0028).
///
/// It waits for shards that have never had its redundancy. Shards that have lost a file are no
/// worse off with the edit than without it, so their repair continues afterwards.
extension PinsetState {
    /// Whether repair must strengthen shards of some layouts before an edit with these options can
    /// list them.
    package func needsStrengthening(_ layouts: [UploadID], for options: UploadOptions) -> Bool {
        let required = minimumStrength(options.policy.redundancy)
        let isRaised =
            dataset(writtenWith: options)?.isRaised == true
            || ([options.base].compactMap(\.self) + options.sources).contains { id in
                let policy = holder(id)?.policy ?? manifests[id]?.combinedPolicy
                return policy.map { minimumStrength($0.redundancy) < required } ?? true
            }
        guard isRaised else { return false }
        let mustProceed = mustProceed(options)
        return hasShards(in: layouts, placedBelow: required) { !mustProceed || canStrengthen($0) }
    }

    /// Removals and commits are how space is freed, so they do not wait for a repair that has no
    /// target. That excludes an import, and an edit that raises the redundancy itself.
    private func mustProceed(_ options: UploadOptions) -> Bool {
        guard reserveAccess(of: options) != .none,
            options.request?.draft?.hasPrefix(DraftID.importPrefix) != true,
            let current = dataset(writtenWith: options)?.policy.redundancy
        else { return false }
        return minimumStrength(options.policy.redundancy) <= minimumStrength(current)
    }

    private func canStrengthen(_ shard: ShardRecord) -> Bool {
        if let scheme = shard.redundancy.scheme {
            return encodingTargets(of: shard, as: scheme) != nil
        }
        return !peersForAnotherCopy(of: shard, lost: []).isEmpty
    }

    /// Updates `Dataset.isRaised`. Only a version clears it, because that examines the shards.
    mutating func noteWrite(
        to id: DatasetID, storedWith policy: AllocationPolicy, isVersion: Bool = true
    ) {
        guard rules.inheritsDatasetPolicy, var dataset = dataset(id),
            let required = dataset.policy.redundancy.map(minimumStrength)
        else { return }
        // The upload may have begun before the redundancy was raised.
        if minimumStrength(policy.redundancy) < required { dataset.isRaised = true }
        if isVersion, dataset.isRaised {
            let newest = version(.latest, of: id).flatMap { record(of: $0)?.upload }
            let writes = drafts(of: id).filter { !$0.id.isTable }.flatMap(\.writes).map(\.id)
            dataset.isRaised = hasShards(
                in: writes + [newest].compactMap(\.self), placedBelow: required)
        }
        save(dataset)
    }

    /// The reused shards that an upload waits for before it completes.
    package func awaitedShardCount(of id: UploadID) -> Int {
        guard let options = uploads[id]?.options, toleratesDegradedShards(options) else {
            return shardCountBelowRedundancy(of: id)
        }
        let waits = options.purpose == .content && needsStrengthening([id], for: options)
        return waits ? shardCountBelowRedundancy(of: id) : 0
    }

    /// Whether an upload may complete with a reused shard that is below its redundancy.
    func mayStayDegraded(_ shard: ShardRecord, in id: UploadID) -> Bool {
        guard let options = uploads[id]?.options,
            toleratesDegradedShards(options) || options.policy.redundancy.isAutomatic
        else { return false }
        return strength(of: shard) > 0 && shard.uses.contains { $0.upload != id }
    }

    /// Edits, and the merges of drafts.
    private func toleratesDegradedShards(_ options: UploadOptions) -> Bool {
        guard rules.marksEdits else { return false }
        return options.request?.isEdit == true
            || options.purpose == .compaction
                && options.sources.contains { stacks[$0]?.draft != nil }
    }

    private func hasShards(
        in layouts: [UploadID], placedBelow strength: Int,
        where isIncluded: (ShardRecord) -> Bool = { _ in true }
    ) -> Bool {
        layouts.contains { id in
            samples(ofUpload: id).contains {
                placedStrength(of: $0.shard) < strength && isIncluded($0.shard)
            }
        }
    }

    /// The strength that a shard would have if all of its listed files were intact.
    package func placedStrength(of shard: ShardRecord) -> Int {
        shard.codings.reduce(shard.copies.count) { best, coding in
            let count = fragments(of: coding).count { !$0.copies.isEmpty }
            return max(best, coding.scheme.strength(fragments: count))
        }
    }
}
