import Multiformats
import ShardPlanner

/// Keeps one policy for the versions, drafts, parts and attributes of a dataset (RFC 0028).
extension PinsetState {
    /// What a write without a redundancy option keeps; `nil` for a dataset without content.
    ///
    /// Before cluster version 4 a policy recorded only what a request had specified.
    package func redundancy(of dataset: Dataset) -> Redundancy? {
        if let recorded = dataset.policy.redundancy {
            return adapted(recorded, on: dataset.policy.allocations, isSettled: false)
        }
        let newest =
            version(.latest, of: dataset.id)
            ?? version(.latest, of: dataset.id, in: .pinnedOrRemoved)
        let writes = drafts(of: dataset.id).filter { !$0.id.isTable }.flatMap(\.writes)
        let policies =
            (newest.map { [$0.options.policy] } ?? [])
            + writes.filter { $0.deferred?.redundancy == nil }.map(\.policy)
        return policies.isEmpty ? nil : AllocationPolicy.combining(policies).redundancy
    }

    /// Separates the options of a write to a draft from those that its shards are stored with.
    package func deferringOptions(_ options: UploadOptions, intent: AddIntent?) -> UploadOptions {
        guard rules.inheritsDatasetPolicy, let request = options.request else { return options }
        var deferred = DatasetPolicy()
        deferred.adopt(options, request, intent: intent, given: options)
        guard deferred != DatasetPolicy() else { return options }
        var result = options
        result.request?.deferred = deferred
        if let current = dataset(writtenWith: options).flatMap(redundancy) {
            result.policy = options.policy.with(
                deferred.redundancy(ofWriteOver: current, on: spread),
                on: options.policy.userAllocations)
        }
        return result
    }

    /// The policy that a commit inherits, which may have been raised since its request arrived.
    package func policy(ofCommit options: UploadOptions, intent: AddIntent?) -> AllocationPolicy {
        guard rules.inheritsDatasetPolicy, intent?.setsRedundancy != true,
            let dataset = dataset(writtenWith: options), let current = redundancy(of: dataset),
            minimumStrength(current) > minimumStrength(options.policy.redundancy)
        else { return options.policy }
        let known = Set((members + holders).map(\.peer))
        let allocations =
            options.request?.inheritsAllocations == true
            ? dataset.policy.allocations.filter(known.contains) : options.policy.userAllocations
        return options.policy.with(current, on: allocations)
    }

    /// The only way to change a dataset's policy. From cluster version 4 on, its drafts follow.
    mutating func save(_ changed: Dataset) {
        let previous = catalog.datasets[changed.id]
        guard changed != previous else { return }
        // The record on disk of the version that was the newest no longer needs the dataset.
        noteChange(of: changed.id)
        var dataset = changed
        if rules.inheritsDatasetPolicy, let old = previous.flatMap(redundancy),
            let new = dataset.policy.redundancy, minimumStrength(new) > minimumStrength(old)
        {
            dataset.isRaised = true
        }
        catalog.save(dataset)
        if dataset.policy != previous?.policy { updateDraftPolicies(of: dataset.id) }
        guard dataset.policy.compresses != previous?.policy.compresses else { return }
        // Compaction converts the shards of all versions.
        for record in allVersions(of: dataset.id).compactMap({ storedRoot($0.root) }) {
            effects.changes.add(record)
        }
    }

    /// Must follow every change to the policy of a dataset or of one of its versions.
    mutating func updateDraftPolicies(of id: DatasetID) {
        guard rules.inheritsDatasetPolicy else { return }
        for draft in drafts(of: id) where withDatasetPolicy(draft) != draft { save(draft) }
    }

    /// Gives each dataset the redundancy of its content, and its drafts that redundancy.
    mutating func migrateDatasetsToVersion4() {
        for id in catalog.datasets.keys.sorted() {
            guard var dataset = dataset(id) else { continue }
            dataset.policy.redundancy = redundancy(of: dataset)
            save(dataset)
            updateDraftPolicies(of: id)
        }
    }

    /// A draft whose writes have the policy that its dataset requires.
    func withDatasetPolicy(_ original: Draft) -> Draft {
        guard rules.inheritsDatasetPolicy, let dataset = dataset(original.id.dataset) else {
            return original
        }
        // A table must be as durable as every version that it describes.
        let versions = original.id.isTable ? allVersions(of: dataset.id).map(\.options.policy) : []
        var draft = original
        for (index, write) in draft.writes.enumerated() {
            let (current, deferred) = (dataset.policy, write.deferred ?? DatasetPolicy())
            let own = write.policy.with(
                deferred.redundancy(
                    ofWriteOver: current.redundancy ?? write.policy.redundancy, on: spread),
                on: deferred.setsAllocations ? deferred.allocations : current.allocations)
            draft.writes[index].policy = .combining([own] + versions.filter { $0 != own })
        }
        return draft
    }

    /// The strength below which a write waits for the repair of a shard that it shares.
    func minimumStrength(_ redundancy: Redundancy) -> Int {
        if redundancy.isAutomatic { return redundancy.awaitedStrength }
        return redundancy.healthyStrengths(peerCount: peerCount(of: holders)).lowerBound
    }
}

/// A policy also holds the deferred options of a write to a draft, with defaults for the others.
extension DatasetPolicy {
    /// The options that the commit of these writes applies. Later writes win.
    package init?(deferredBy writes: some Sequence<DraftWrite>) {
        let all = writes.compactMap(\.deferred)
        guard !all.isEmpty else { return nil }
        self.init()
        for options in all {
            redundancy = options.redundancy ?? redundancy
            if options.setsAllocations { allocations = options.allocations }
            shardLimitByteCount = options.shardLimitByteCount ?? shardLimitByteCount
            compresses = options.compresses ?? compresses
            if !options.metadata.entries.isEmpty { metadata = options.metadata }
        }
    }

    /// Makes a commit specify these options, as if its own request had.
    package func specify(
        in options: inout UploadOptions, intent: inout AddIntent?, members: [PeerID]
    ) {
        options.policy = options.policy.with(
            redundancy ?? options.policy.redundancy,
            on: setsAllocations
                ? allocations.filter(members.contains) : options.policy.userAllocations)
        if setsAllocations { options.request?.inheritsAllocations = false }
        if redundancy != nil {
            intent = AddIntent(
                isAdmin: intent?.isAdmin ?? false, setsReplicationMin: true,
                setsReplicationMax: true)
        }
        if let limit = shardLimitByteCount {
            options.shardLimitByteCount = limit == 0 ? nil : limit
            options.request?.setsShardLimit = true
        }
        if let compresses {
            options.compresses = compresses
            options.request?.setsCompression = true
        }
        options.metadata = PinMetadata(
            metadata.dictionary.merging(options.metadata.dictionary) { $1 })
    }

    /// Without the options that a later change of the dataset has specified too.
    func overridden(by change: DatasetChange) -> DatasetPolicy? {
        var remaining = self
        if change.pin.setsRedundancy { remaining.redundancy = nil }
        if change.pin.allocations != nil { remaining.allocations = [] }
        if change.shardLimitByteCount != nil { remaining.shardLimitByteCount = nil }
        if change.compresses != nil { remaining.compresses = nil }
        let keys = change.pin.removedMetadataKeys + change.pin.metadata.entries.map(\.key)
        remaining.metadata = PinMetadata(metadata.entries.filter { !keys.contains($0.key) })
        return remaining == DatasetPolicy() ? nil : remaining
    }

    fileprivate var setsAllocations: Bool {
        !allocations.isEmpty || redundancy?.isEverywhere == true
    }

    /// A write has at least its dataset's redundancy, and in the requested form if that suffices.
    fileprivate func redundancy(ofWriteOver current: Redundancy, on spread: Spread) -> Redundancy {
        guard let redundancy else { return current }
        let stricter = spread.stricter(redundancy, than: current)
        return stricter.asReplicas == redundancy.asReplicas ? redundancy : stricter
    }
}
