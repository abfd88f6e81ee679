import Multiformats
import ShardPlanner

/// Changes to an existing pin: adding its root again, and updating it in place (RFC 0016).
extension PinsetState {
    /// The pin that results from adding a pinned root again.
    ///
    /// - Parameter intent: `nil` for a version 1 command, whose factors can only add redundancy.
    func merging(
        _ added: RootRecord, into pin: RootRecord, intent: AddIntent?
    ) throws(Refusal) -> RootRecord {
        let caller = PinCaller(token: added.owner, isAdmin: intent?.isAdmin ?? (added.owner == nil))
        let change = Self.change(to: pin, adding: added.options, by: caller, intent: intent)
        var merged = pin
        merged.options = try change.applied(to: pin.options, in: self)
        if let token = caller.token, token != pin.owner { merged.isShared = true }
        let names = Set([pin.options.name, added.options.name]).subtracting([""])
        if names.count > 1 { merged.hasOtherNames = true }
        // Other tokens must not choose the version that the owner's name resolves to.
        if caller.isAdmin || caller.token == pin.owner { merged.addedIndex = added.addedIndex }
        let replacesLayout = pin.isControlled(by: caller) || leastStrength(of: pin.layout) == 0
        let twins = clusterVersion >= 3 ? layouts(of: pin, withBlocksOmittedBy: added.layout) : []
        merged.addLayout(
            of: added, asCurrent: replacesLayout, keepsEqualShards: !twins.isEmpty,
            coveredBy: twins.first { covers($0, added.layout) })
        return merged
    }

    /// The part of an upload's options that the caller specified and is allowed to apply.
    private static func change(
        to pin: RootRecord, adding options: UploadOptions, by caller: PinCaller, intent: AddIntent?
    ) -> PinChange {
        let isInControl = pin.isControlled(by: caller)
        var factors = options.policy.redundancy
        let current = pin.options.policy.redundancy
        let canLower = isInControl && intent != nil
        if !canLower { factors = factors.stricter(than: current) }
        var change = PinChange()
        let (setsMin, setsMax) = (
            intent?.setsReplicationMin ?? true, intent?.setsReplicationMax ?? true
        )
        switch factors {
        case .replicas(let minimum, let maximum):
            if setsMin { change.replicationMin = minimum }
            if setsMax { change.replicationMax = maximum }
        case .erasure(let scheme, let minimum):
            guard setsMin || setsMax else { break }
            change.erasure = scheme
            change.minimumFragments = minimum
        }
        let end = UploadOptions.later(pin.options.expireAt, options.expireAt)
        change.expiry = end.map { .at($0) } ?? .never
        guard isInControl else { return change }
        let allocations = options.policy.userAllocations
        change.name = options.name.isEmpty ? nil : options.name
        change.allocations = allocations.isEmpty ? nil : allocations
        change.origins = options.origins.isEmpty ? nil : options.origins
        change.metadata = options.metadata
        return change
    }

    /// What a pin would lose if an upload replaced it under the version 1 rules, although a merge
    /// would keep it. Empty for a commit that the state refuses anyway.
    package func lossesWithoutMerge(_ id: UploadID, _ commit: UploadCommit) -> [String] {
        guard let pin = roots[commit.root], let added = try? rootRecord(id, commit) else {
            return []
        }
        // Only accumulated metadata makes a merge fail.
        guard let merged = try? merging(added, into: pin, intent: commit.intent) else {
            return ["metadata"]
        }
        let (kept, new) = (merged.options, added.options)
        let replication = new.policy.redundancy
        let losses: KeyValuePairs = [
            "owner": merged.owner != added.owner,
            "name": kept.name != new.name,
            "metadata": kept.metadata.entries.contains {
                $0.key != PinMetadata.ownerKey && new.metadata[$0.key] != $0.value
            },
            "origins": kept.origins != new.origins,
            "replicas": replication.stricter(than: kept.policy.redundancy) != replication,
            "allocations": kept.policy.userAllocations != new.policy.userAllocations,
            "blocks from an earlier CAR": !pin.layout.hasSameBlocks(as: added.layout),
        ]
        return losses.filter(\.value).map(\.key)
    }

    mutating func updatePin(
        _ cid: CID, _ change: PinChange, by caller: PinCaller
    ) throws(Refusal) -> Outcome {
        guard var pin = roots[cid] else { throw .notPinned(cid) }
        let options = try change.applied(to: pin.options, in: self)
        try checkPermission(of: caller, toChange: pin, to: options)
        for peer in change.allocations ?? [] { try checkMember(peer) }
        if options.policy != pin.options.policy { try checkIsSatisfiable(options.policy) }
        pin.options = options
        store(pin)
        return .done
    }

    private func checkPermission(
        of caller: PinCaller, toChange pin: RootRecord, to new: UploadOptions
    ) throws(Refusal) {
        let old = pin.options
        guard caller.isAdmin || UploadOptions.later(old.expireAt, new.expireAt) == new.expireAt
        else { throw .lifetimeNeedsAdmin(pin.root) }
        if pin.isControlled(by: caller) { return }
        let replication = new.policy.redundancy
        guard new.name == old.name, new.metadata == old.metadata, new.origins == old.origins,
            new.policy.userAllocations == old.policy.userAllocations,
            replication.stricter(than: old.policy.redundancy) == replication
        else { throw .notSoleOwner(pin.root) }
    }

    func checkIsSatisfiable(_ policy: AllocationPolicy) throws(Refusal) {
        try checkHosts(for: policy)
        let allowed = policy.userAllocations
        let count = allowed.isEmpty ? peers.count : allowed.count { peers[$0] != nil }
        guard policy.replicationMin <= count else {
            throw .tooFewEligiblePeers(found: count, required: policy.replicationMin)
        }
    }
}

extension RootRecord {
    /// Whether the caller may replace options. Others can only add redundancy or lifetime.
    func isControlled(by caller: PinCaller) -> Bool {
        caller.isAdmin || (caller.token != nil && caller.token == owner && !isShared)
    }

    /// Adds the layout of another upload and retains all others that have different shards.
    ///
    /// - Parameters:
    ///   - keepsEqualShards: Layouts with the same shards stay too, because they list more blocks.
    ///   - existing: One of those, which takes the place of the new layout.
    fileprivate mutating func addLayout(
        of added: RootRecord, asCurrent: Bool, keepsEqualShards: Bool,
        coveredBy existing: ShardLayout?
    ) {
        var new = added.layout
        var layouts = self.layouts
        if !new.hasOnlyReachableBlocks, added.owner != owner { new.chargedToken = added.owner }
        for index in layouts.indices
        where !keepsEqualShards && layouts[index].hasSameBlocks(as: new) {
            // A layout that reuses shards does not prove that they hold no extra CAR blocks.
            let old = layouts[index]
            new.hasOnlyReachableBlocks =
                old.isExact || new.isExact
                || old.hasOnlyReachableBlocks && new.hasOnlyReachableBlocks
            if old.liveByteCount == nil { new.liveByteCount = nil }
            layouts[index].hasOnlyReachableBlocks = new.hasOnlyReachableBlocks
            new.chargedToken = layouts[index].chargedToken
        }
        new = existing ?? new
        layouts.removeAll { keepsEqualShards ? $0 == existing : $0.clusterDAG == new.clusterDAG }
        if asCurrent {
            options.shardLimitByteCount = added.options.shardLimitByteCount
            contentByteCount = added.contentByteCount
            fileCount = added.fileCount ?? fileCount
        }
        layouts.insert(new, at: asCurrent || new.clusterDAG == clusterDAG ? 0 : layouts.count)
        layout = layouts.removeFirst()
        retained = layouts
        if upload == added.upload { options.coordinator = added.options.coordinator }
    }
}
