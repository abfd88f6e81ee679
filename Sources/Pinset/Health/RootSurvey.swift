import Multiformats
import ShardPlanner

/// The health of all roots and drafts.
package struct RootSurvey: Equatable, Sendable {
    package struct Root: Equatable, Sendable {
        package var cid: CID
        package var name: String
        package var shards: ShardCensus

        package init(cid: CID, name: String, shards: ShardCensus) {
            self.cid = cid
            self.name = name
            self.shards = shards
        }
    }

    package var rootCount = 0
    /// Roots whose policy allows only one replica.
    package var singleReplicaCount = 0
    /// Those of all roots and drafts, each once.
    package var shards = ShardCensus()
    /// That of the weakest readable shard.
    package var toleratedFailures: FailureTolerance?
    /// Pinned shards that are not misplaced although several of their files share a host. In the
    /// failure domain `disk`, only those that cannot survive the loss of one of several hosts.
    package var shardsSharingAHost = 0
    /// Redundant shards that are not misplaced, yet cannot survive the loss of one of several zones.
    package var shardsNeedingEveryZone = 0
    /// Whether another placement would let some of those survive a zone.
    package var hasZoneAlternative = false
    /// Misplaced shards that only open uploads have.
    package var misplacedUploadShards = 0
    /// Ordered by CID.
    package var unhealthy: [Root] = []
    package var unhealthyDrafts: [DraftID: ShardCensus] = [:]
    /// Shards with a corrupt or missing file, by the peer that holds the file.
    package var corrupt: [PeerID: Set<CID>] = [:]

    package init() {}
}

extension PinsetState {
    /// Visits only the roots that have a shard with too few, too many or misplaced files.
    package func survey(offline: Set<PeerID>) -> RootSurvey {
        var survey = RootSurvey()
        let groups = placements.deviatingGroups(orOn: offline).filter { $0.placement.kind == .data }
        let deviating = groups.filter { group in
            if case .crowded = group.standing { return true }
            let shard = sample(of: group)
            let demands = group.placement.demands
            let healthy = healthyStrengths(of: shard.redundancy, on: demands.allowedPeers)
            return !healthy.contains(strength(of: shard, offline: offline)) || shard.isConverting
                || demands.contains { isMisplaced(shard, for: $0, offline: offline) }
        }
        var assessor = RootAssessor(offline: offline, isCensusOnly: true)
        let layers = deviating.reduce(into: Set<UploadID>()) { $0.formUnion($1.uses.keys) }
        let affected = Set(layers.flatMap { roots(ofLayer: $0) })
        if affected.count > roots.count / 4 { assessor.indexLayers(in: self) }
        for cid in affected.sorted() {
            guard let root = roots[cid] else { continue }
            let counts = assessor.condition(of: root, in: self).census
            guard counts.health != .healthy else { continue }
            let name = name(ofUnhealthy: root, with: &assessor)
            survey.unhealthy.append(.init(cid: cid, name: name, shards: counts))
        }
        for id in drafts(withLayerIn: layers) {
            guard let draft = draft(id) ?? attributeDraft(of: id.dataset) else { continue }
            let counts = assessor.census(of: draft, in: self)
            if counts.health != .healthy { survey.unhealthyDrafts[draft.id] = counts }
        }
        for group in deviating {
            survey.shards.add(group.total.count, assessor.worst[group.id] ?? .healthy)
            guard group.placement.isInOpenUpload, !group.placement.isCommitted else { continue }
            let shard = sample(of: group)
            if group.placement.demands.contains(where: {
                isMisplaced(shard, for: $0, offline: offline)
            }) {
                survey.misplacedUploadShards += group.total.count
            }
        }
        // The index has the totals of the other pinned groups.
        let pinned = groupsNeedingAttention(lost: offline).filter(\.placement.isPinned)
        var regular = placements.totals.pinned
        for group in pinned {
            guard case .regular(let protection) = group.standing else { continue }
            regular[protection]? -= group.total.count
        }
        regular = regular.filter { $0.value > 0 }
        let readable = pinned.map { protection(of: $0, offline: offline) }.filter { $0.holders > 0 }
        survey.toleratedFailures = tolerance(of: readable + regular.keys)
        countLimitedShards(in: pinned, regular: regular, into: &survey)
        survey.hasZoneAlternative = survey.shardsNeedingEveryZone > 0 && hasZoneAlternative
        survey.rootCount = roots.count
        survey.singleReplicaCount = rootIndex.singleReplicaCount
        survey.shards.total = placements.totals.pinnedDataCount
        for group in groups where group.placement.isPinned {
            for file in group.placement.files where !file.isGood {
                survey.corrupt[file.peer, default: []].formUnion(cids(in: group))
            }
        }
        return survey
    }

    /// The name of a version whose own policy is not met. The newest version on a root may need
    /// fewer replicas than an older one, and be healthy.
    private func name(ofUnhealthy root: RootRecord, with assessor: inout RootAssessor) -> String {
        let live = representativeClaims(on: root.root).filter(\.isLive)
        guard live.count > 1 else { return root.options.name }
        let affected = live.filter { claim in
            guard let own = record(of: claim, withOwnPolicy: true) else { return false }
            return assessor.condition(of: own, in: self).census.health != .healthy
        }
        return (Claim.displayed(among: affected)?.options ?? root.options).name
    }

    /// Counts the shards whose tolerance is limited by the labels or allocations of the peers.
    ///
    /// - Parameter regular: The number of pinned shards outside `groups`.
    private func countLimitedShards(
        in groups: [PlacementGroup], regular: [Protection: Int], into survey: inout RootSurvey
    ) {
        let hasZones = Set(peers.values.map(\.zone)).count > 1
        let ids = holders.map(\.peer)
        guard hasZones || hostCount(of: ids) < ids.count else { return }
        // In the domain `disk` files share hosts by design, so one host is all that is expected.
        let hostLimit = failureDomain == .disk ? min(2, hostCount(of: ids)) : .max
        func add(_ count: Int, _ found: Protection, target: Int, isMisplaced: () -> Bool) {
            let wanted = min(found.holders, target, hostLimit)
            guard found.hosts < wanted || hasZones && found.zones == 1 && wanted > 1, !isMisplaced()
            else { return }
            if found.hosts < wanted {
                survey.shardsSharingAHost += count
            } else {
                survey.shardsNeedingEveryZone += count
            }
        }
        for (found, count) in regular { add(count, found, target: found.holders) { false } }
        for group in groups where group.placement.files.allSatisfy({ isReliable($0) }) {
            if case .crowded = group.standing { continue }
            let shard = sample(of: group)
            let target = shard.redundancy.targetStrength
            let found = protection(of: shard, offline: [])
            // Missing fragments weaken a shard in every placement, until repair rebuilds them.
            if shard.redundancy.scheme != nil, found.holders < target { continue }
            add(group.total.count, found, target: target) {
                group.placement.demands.contains { isMisplaced(shard, for: $0, offline: []) }
            }
        }
    }

    /// Whether a pinned shard that needs every zone has a placement that does not.
    private var hasZoneAlternative: Bool {
        let coded = placements.groups { $0.isPinned && $0.redundancy.scheme != nil }
        return Dictionary(grouping: coded, by: \.placement.redundancy.scheme).contains {
            scheme, groups in
            var seen: Set<[PlacementDemand]> = []
            return groups.contains { group in
                guard case .regular(let protection) = group.standing, protection.zones == 1,
                    seen.insert(group.placement.demands).inserted
                else { return false }
                return group.placement.demands.allSatisfy {
                    spread.topology.placements(of: scheme, for: $0).bestSurvivingZone != nil
                }
            }
        }
    }

    private func isReliable(_ file: Placement.File) -> Bool {
        file.isGood && peers[file.peer]?.isReliable == true
    }
}
