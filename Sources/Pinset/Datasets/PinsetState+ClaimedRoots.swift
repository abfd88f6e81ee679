import Multiformats
import ShardPlanner

/// What the claims on a root ask of its shards. Derived from them, and saved with the root.
struct ClaimSummary: Equatable, Sendable {
    /// Of the live claims, ascending.
    var owners: [String]
    /// The distinct policies of all claims, if there are several.
    var policies: [AllocationPolicy]
}

/// Derives a root's record from its claims, so that storage needs to know only roots.
extension PinsetState {
    /// The record of a pinned or restorable root. From cluster version 3 on there is at most one.
    package func storedRoot(_ cid: CID) -> RootRecord? {
        roots[cid] ?? removals(of: cid).last.flatMap { removedRoots[$0]?.record }
    }

    /// Saves a root as its claims require: pinned while one is live, and otherwise restorable.
    ///
    /// - Parameters:
    ///   - changed: The record with other layouts.
    ///   - verified: A layout whose shards have just been written.
    /// - Returns: The record of a root that has no claim left. The caller releases its shards.
    @discardableResult
    mutating func updateRoot(
        _ cid: CID, to changed: RootRecord? = nil, verified: UploadID? = nil
    ) -> RootRecord? {
        updateAttributeStacks()
        guard var record = changed ?? storedRoot(cid) else { return nil }
        let claims = claims(summarizing: record)
        let wasRemoved = removals(of: cid).compactMap { takeRemoved($0)?.record }
        record.summarize(claims)
        if claims.contains(where: \.isLive) {
            store(record, verified: verified)
        } else {
            _ = take(cid)
            guard let end = claims.compactMap(\.removal?.until).max() else { return record }
            insertRemoved(RemovedRoot(record: record, end: end))
        }
        for upload in Set(wasRemoved.flatMap(\.uploads)).subtracting(record.uploads).sorted() {
            _ = releaseManifest(upload)
        }
        return nil
    }

    /// Commits an upload that `planCommit` has accepted.
    mutating func finishCommit(
        _ id: UploadID, _ commit: UploadCommit, as plan: (root: RootRecord, claim: PlannedClaim)
    ) {
        var added = plan.root
        let claim = plan.claim.claim
        added.layoutClaims = LayoutClaims(keepers: added.hasOnlyReachableBlocks ? [] : [claim.id])
        if !added.layers.isEmpty { added.lineage = claim.version?.dataset }
        var record = added
        if let stored = storedRoot(commit.root) {
            record = stored
            if roots[commit.root] == nil { record.pinnedAt = logTime }
            add(added, to: &record, for: claim, by: commit)
        }
        // The terms that the stack will usually have, so that its layers are regrouped only once.
        var stack = added.stack(of: added.layout, isPinned: true)
        stack?.terms.policies = [claim.options.policy]
        stack?.terms.chargedOwners = claim.owner.map { [$0] } ?? []
        let own = SealedUpload(upload: id, root: commit.root, shardCount: commit.shardCount)
        let sealed = (commit.composition?.absorbed ?? []) + [own]
        let attributes = plan.claim.attributeUploads
        link(attributes, toAttributesOf: claim)
        complete(sealed + attributes, into: stack.map { (added.upload, $0) }, keeping: added.upload)
        {
            [logTime] item in
            attributes.contains(item)
                ? .completed(at: logTime) : .committed(root: commit.root, at: logTime)
        }
        let result = save(plan.claim)
        for item in sealed { uploadTable.update(item.upload) { $0.result = result } }
        let options = uploads[id]?.options
        updateRoot(commit.root, to: record, verified: options?.reusesShards == true ? nil : id)
        if !record.uploads.contains(added.upload) { _ = releaseManifest(added.upload) }
        guard let options else { return }
        if let keyed = commit.keyedUpload {
            self.record(KeyedRequest(upload: keyed, root: commit.root), writtenWith: options)
            uploadTable.update(keyed) { $0.result = result }
        }
        removeCommittedWrites(of: options, result: result)
        if let dataset = claim.version?.dataset {
            noteWrite(to: dataset, storedWith: options.policy)
        }
    }

    /// Validates a commit.
    func planCommit(
        _ id: UploadID, _ commit: UploadCommit
    ) throws(Refusal) -> (root: RootRecord, claim: PlannedClaim) {
        if let keyed = commit.keyedUpload, isTaken(keyed) { throw .uploadExists(keyed) }
        let root = try rootRecord(id, commit)
        let options = try openRecord(id).options
        var plan = try planClaim(on: commit.root, options, intent: commit.intent)
        try attach(commit.attributes, to: &plan, isEdit: options.request?.isEdit == true)
        plan.claim.content = Claim.Content(
            byteCount: root.contentByteCount,
            fileCount: root.fileCount ?? ownContent(of: plan.claim)?.fileCount)
        return (root, plan)
    }

    /// What the claim's owner last counted for its root.
    func ownContent(of claim: Claim) -> Claim.Content? {
        representativeClaims(on: claim.root).first { $0.owner == claim.owner }?.content
    }

    /// An owner pays for the layout that it uses, so owners share one only if that costs neither of
    /// them more than its own would.
    private func add(
        _ upload: RootRecord, to root: inout RootRecord, for claim: Claim, by commit: UploadCommit
    ) {
        let isAdmin = commit.intent?.isAdmin == true
        let all = representativeClaims(on: root.root)
        let isOnlyOwner = all.allSatisfy { $0.owner == claim.owner }
        var added = upload
        // Other datasets and pins keep their form. An owner has one layout, so its first form stays.
        var dissenters = all.filter {
            ($0.version?.dataset != claim.version?.dataset || $0.owner != claim.owner)
                && wantsCompression($0) != added.options.compresses
        }
        if keepsItsForm(claim, against: added) { dissenters.append(claim) }
        let keepsOwnForm = dissenters.contains { $0.owner == claim.owner }
        let isEquivalent =
            added.clusterDAG == root.clusterDAG
            || dissenters.isEmpty && added.layout.isExact
                && root.layout.hasSameBlocks(as: added.layout)
        let asCurrent =
            isOnlyOwner && !keepsOwnForm || isAdmin && isEquivalent
            || leastStrength(of: root.layout) == 0
        if added.hasOnlyReachableBlocks, asCurrent || !keepsOwnForm {
            for index in root.retained.indices {
                root.retained[index].claims?.users.removeAll { id in
                    catalog.claims[id].map { $0.owner == claim.owner } ?? false
                }
            }
            if !asCurrent, !isEquivalent { added.layoutClaims?.users = [claim.id] }
        }
        var twins = layouts(of: root, withBlocksOmittedBy: added.layout)
        if !added.layers.isEmpty {
            // A stack adds nothing to a layout with the same shards, or to its dataset's intact one.
            let isOwn =
                isOnlyOwner && all.allSatisfy { $0.version?.dataset == added.lineage }
            let isIntact =
                isOwn && commit.composition?.keepsNewBlocks != true
                && unusableShards(ofLayout: root.upload).isEmpty
            twins =
                isIntact ? [root.layout] : root.layouts.filter { $0.clusterDAG == added.clusterDAG }
        }
        root.addLayout(
            of: added, asCurrent: asCurrent, keepsEqualShards: !twins.isEmpty,
            coveredBy: twins.first { covers($0, added.layout) })
    }
}

extension RootRecord {
    /// Sets everything that depends on the claims. `CrowdedRoot` must know what this reads of them.
    mutating func summarize(_ claims: [Claim]) {
        let live = claims.filter(\.isLive)
        guard let shown = Claim.displayed(among: live.isEmpty ? claims : live) else { return }
        var policies: [AllocationPolicy] = []
        for claim in claims where !policies.contains(claim.options.policy) {
            policies.append(claim.options.policy)
        }
        describe(shown)
        options.policy = .combining(policies)
        options.expireAt = live.reduce(shown.options.expireAt) {
            UploadOptions.later($0, $1.options.expireAt)
        }
        isShared = live.contains { $0.isTagged || $0.wasShared || $0.owner != shown.owner }
        hasOtherNames = live.contains { $0.version?.dataset != shown.version?.dataset }
        summary = ClaimSummary(
            owners: Self.owners(of: live), policies: policies.count > 1 ? policies : [])
        addedIndex = nil

        assignLayouts(to: claims)
    }

    /// Forgets the claims that are gone, and decides whose quota each layout counts against.
    private mutating func assignLayouts(to claims: [Claim]) {
        var all = layouts
        var elsewhere: Set<ClaimID> = []
        for index in all.indices {
            let listed = all[index].claims
            let keeperIDs = Set(all[index].hasOnlyReachableBlocks ? [] : listed?.keepers ?? [])
            let keepers = claims.filter { keeperIDs.contains($0.id) }
            // All claims of an owner use the same layout.
            let userIDs = Set(index > 0 ? listed?.users ?? [] : [])
            let owners = Set(claims.filter { userIDs.contains($0.id) }.map(\.owner))
            let users = claims.filter { owners.contains($0.owner) }
            if index > 0 { elsewhere.formUnion((keepers + users).map(\.id)) }
            all[index].chargedToken = nil
            all[index].claims = LayoutClaims(
                keepers: keepers.map(\.id).sorted(), users: users.map(\.id).sorted(),
                owners: Self.owners(of: (keepers + users).filter(\.isLive)))
        }
        // If every claim has a CAR of its own, all of them pay for the current layout.
        let (live, isUnused) = (claims.filter(\.isLive), elsewhere.count == claims.count)
        let keepers = Set(all[0].claims?.keepers ?? [])
        all[0].claims?.owners = Self.owners(
            of: live.filter { isUnused || keepers.contains($0.id) || !elsewhere.contains($0.id) })
        (layout, retained) = (all[0], Array(all.dropFirst()))
    }

    /// Takes the name, owner, metadata, lifetime and size of one claim.
    mutating func describe(_ claim: Claim) {
        options.name = claim.options.name
        options.metadata = claim.options.metadata
        options.origins = claim.options.origins
        options.mode = claim.options.mode
        options.expireAt = claim.options.expireAt
        if let content = claim.content {
            (contentByteCount, fileCount) = (content.byteCount, content.fileCount)
        }
    }

    private static func owners(of claims: [Claim]) -> [String] {
        Set(claims.compactMap(\.owner)).sorted()
    }
}

extension AllocationPolicy {
    /// This policy with a redundancy that has been validated before.
    package func with(_ redundancy: Redundancy, on allocations: [PeerID]) -> AllocationPolicy {
        do {
            return try AllocationPolicy(redundancy, userAllocations: allocations)
        } catch {
            preconditionFailure("the redundancy of a policy is valid: \(error)")
        }
    }

    /// - Parameter policies: At least one.
    package static func combining(_ policies: [AllocationPolicy]) -> AllocationPolicy {
        policies.dropFirst().reduce(policies[0]) { $0.combined(with: $1) }
    }

    /// The stronger redundancy, on the peers that either policy allows.
    private func combined(with other: AllocationPolicy) -> AllocationPolicy {
        let isRestricted = !userAllocations.isEmpty && !other.userAllocations.isEmpty
        return with(
            redundancy.stricter(than: other.redundancy),
            on: isRestricted ? userAllocations + other.userAllocations : [])
    }
}

extension RootRecord {
    var content: Claim.Content { Claim.Content(byteCount: contentByteCount, fileCount: fileCount) }
}
