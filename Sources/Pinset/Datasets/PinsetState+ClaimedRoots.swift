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
        guard var record = changed ?? storedRoot(cid) else { return nil }
        let claims = claims(on: cid)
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
        var record = added
        if let stored = storedRoot(commit.root) {
            record = stored
            if roots[commit.root] == nil { record.pinnedAt = logTime }
            let twins = layouts(of: stored, withBlocksOmittedBy: added.layout)
            record.addLayout(
                of: added,
                asCurrent: replacesLayout(
                    of: stored, with: added.layout, for: claim, commit.intent),
                keepsEqualShards: !twins.isEmpty,
                coveredBy: twins.first { covers($0, added.layout) })
        }
        truncate(id, to: commit.shardCount)
        end(id, .committed(root: commit.root, at: logTime))
        let result = save(plan.claim)
        uploads[id]?.result = result
        updateRoot(commit.root, to: record, verified: uploads[id]?.options.base == nil ? id : nil)
        if !record.uploads.contains(id) { _ = releaseManifest(id) }
    }

    /// Validates a commit.
    func planCommit(
        _ id: UploadID, _ commit: UploadCommit
    ) throws(Refusal) -> (root: RootRecord, claim: PlannedClaim) {
        let root = try rootRecord(id, commit)
        return (root, try planClaim(on: commit.root, openRecord(id).options, intent: commit.intent))
    }

    /// Every owner is charged for the current layout, so one owner must not impose extra CAR blocks
    /// or its shard size on the others.
    private func replacesLayout(
        of root: RootRecord, with new: ShardLayout, for claim: Claim, _ intent: AddIntent?
    ) -> Bool {
        let isAlone = claims(on: root.root).allSatisfy { !$0.isLive || $0.owner == claim.owner }
        if isAlone || leastStrength(of: root.layout) == 0 { return true }
        guard new.hasOnlyReachableBlocks else { return false }
        return intent?.isAdmin == true
            || !root.hasOnlyReachableBlocks && !root.layout.hasSameBlocks(as: new)
    }
}

extension RootRecord {
    /// Sets everything that depends on the claims.
    mutating func summarize(_ claims: [Claim]) {
        let live = claims.filter(\.isLive)
        guard let shown = Claim.displayed(among: live.isEmpty ? claims : live) else { return }
        var policies: [AllocationPolicy] = []
        for claim in claims where !policies.contains(claim.options.policy) {
            policies.append(claim.options.policy)
        }
        describe(shown)
        options.policy = policies.dropFirst().reduce(policies[0]) { $0.combined(with: $1) }
        options.expireAt = live.reduce(shown.options.expireAt) {
            UploadOptions.later($0, $1.options.expireAt)
        }
        isShared = live.contains { $0.isTagged || $0.wasShared || $0.owner != shown.owner }
        hasOtherNames = live.contains { $0.version?.dataset != shown.version?.dataset }
        summary = ClaimSummary(
            owners: Self.owners(of: live), policies: policies.count > 1 ? policies : [])
        addedIndex = nil

        let withOwnLayout = Set(retained.flatMap { $0.claims?.keepers ?? [] })
        let withoutOwnLayout = live.filter { !withOwnLayout.contains($0.id) }
        let charged = layouts.map { original in
            var layout = original
            let keepers = claims.filter {
                !layout.hasOnlyReachableBlocks && layout.claims?.keepers.contains($0.id) == true
            }
            var users = keepers
            if layout.upload == upload {
                users += withoutOwnLayout.isEmpty ? live : withoutOwnLayout
            }
            layout.chargedToken = nil
            layout.claims = LayoutClaims(
                keepers: keepers.map(\.id).sorted(), owners: Self.owners(of: users.filter(\.isLive))
            )
            return layout
        }
        (layout, retained) = (charged[0], Array(charged.dropFirst()))
    }

    /// Takes the name, owner, metadata and lifetime of one claim.
    mutating func describe(_ claim: Claim) {
        options.name = claim.options.name
        options.metadata = claim.options.metadata
        options.origins = claim.options.origins
        options.mode = claim.options.mode
        options.expireAt = claim.options.expireAt
    }

    private static func owners(of claims: [Claim]) -> [String] {
        Set(claims.compactMap(\.owner)).sorted()
    }
}

extension AllocationPolicy {
    /// This policy with a redundancy that has been validated before.
    func with(_ redundancy: Redundancy, on allocations: [PeerID]) -> AllocationPolicy {
        do {
            return try AllocationPolicy(redundancy, userAllocations: allocations)
        } catch {
            preconditionFailure("the redundancy of a policy is valid: \(error)")
        }
    }

    /// The stronger redundancy, on the peers that either policy allows.
    fileprivate func combined(with other: AllocationPolicy) -> AllocationPolicy {
        let isRestricted = !userAllocations.isEmpty && !other.userAllocations.isEmpty
        return with(
            redundancy.stricter(than: other.redundancy),
            on: isRestricted ? userAllocations + other.userAllocations : [])
    }
}
