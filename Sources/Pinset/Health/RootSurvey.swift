import Multiformats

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
    /// A shard that several roots or draft writes share counts once for each.
    package var shards = ShardCensus()
    /// That of the weakest readable shard.
    package var toleratedFailures: FailureTolerance?
    /// Pinned shards that are not misplaced although several of their files share a host. In the
    /// failure domain `disk`, only those that cannot survive the loss of one of several hosts.
    package var shardsSharingAHost = 0
    /// Redundant shards that are not misplaced, yet cannot survive the loss of one of several zones.
    package var shardsNeedingEveryZone = 0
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
        let groups = placements.irregularGroups(orOn: offline).filter { $0.placement.kind == .data }
        let deviating = groups.filter { group in
            let shard = sample(of: group)
            let demands = group.placement.demands
            let healthy = healthyStrengths(of: shard.redundancy, on: demands.allowedPeers)
            return !healthy.contains(strength(of: shard, offline: offline)) || shard.isConverting
                || demands.contains { isMisplaced(shard, for: $0, offline: offline) }
        }
        for cid in roots(in: deviating).sorted() {
            guard let root = roots[cid] else { continue }
            let counts = census(of: root, offline: offline)
            survey.shards.add(counts)
            guard counts.health != .healthy else { continue }
            survey.unhealthy.append(.init(cid: cid, name: root.options.name, shards: counts))
        }
        for draft in drafts(in: deviating).compactMap(draft) {
            let counts = census(of: draft, offline: offline)
            survey.shards.add(counts)
            if counts.health != .healthy { survey.unhealthyDrafts[draft.id] = counts }
        }
        let pinned = placements.groups(where: \.isPinned)
        let readable = pinned.map { sample(of: $0) }.filter {
            strength(of: $0, offline: offline) > 0
        }
        survey.toleratedFailures = tolerance(of: readable, offline: offline)
        countLimitedShards(in: pinned, into: &survey)
        survey.rootCount = roots.count
        survey.singleReplicaCount = rootIndex.singleReplicaCount
        survey.shards.total = rootIndex.shardCount + draftShardCount
        for group in groups where group.placement.isPinned {
            for file in group.placement.files where !file.isGood {
                survey.corrupt[file.peer, default: []].formUnion(group.members)
            }
        }
        return survey
    }

    /// Counts the shards whose tolerance is limited by the labels or allocations of the peers.
    private func countLimitedShards(in groups: [PlacementGroup], into survey: inout RootSurvey) {
        let hasZones = Set(peers.values.map(\.zone)).count > 1
        let ids = holders.map(\.peer)
        guard hasZones || hostCount(of: ids) < ids.count else { return }
        // In the domain `disk` files share hosts by design, so one host is all that is expected.
        let hostLimit = failureDomain == .disk ? min(2, hostCount(of: ids)) : .max
        for group in groups where group.placement.files.allSatisfy({ isReliable($0) }) {
            let shard = sample(of: group)
            let wanted = min(strength(of: shard), shard.redundancy.targetStrength, hostLimit)
            let (hosts, zones) = domainStrength(of: shard, offline: [])
            guard hosts < wanted || hasZones && zones == 1 && wanted > 1,
                !group.placement.demands.contains(where: {
                    isMisplaced(shard, for: $0, offline: [])
                })
            else { continue }
            if hosts < wanted {
                survey.shardsSharingAHost += group.members.count
            } else {
                survey.shardsNeedingEveryZone += group.members.count
            }
        }
    }

    private func isReliable(_ file: Placement.File) -> Bool {
        file.isGood && peers[file.peer]?.isReliable == true
    }
}
