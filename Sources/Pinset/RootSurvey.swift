import Multiformats

/// The health of all roots.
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
    /// A shard that several roots share counts once for each.
    package var shards = ShardCensus()
    /// That of the weakest readable shard.
    package var toleratedFailures: FailureTolerance?
    /// Ordered by CID.
    package var unhealthy: [Root] = []
    /// Shards with a corrupt or missing file, by the peer that holds the file.
    package var corrupt: [PeerID: Set<CID>] = [:]

    package init() {}
}

extension PinsetState {
    /// Visits only the roots that have a shard with too few or too many files.
    package func survey(offline: Set<PeerID>) -> RootSurvey {
        var survey = RootSurvey()
        let groups = placements.irregularGroups(orOn: offline).filter { $0.placement.kind == .data }
        let deviating = groups.filter { group in
            let shard = sample(of: group)
            let healthy = healthyStrengths(of: shard.redundancy, on: group.placement.allowed)
            return !healthy.contains(strength(of: shard, offline: offline))
        }
        for cid in roots(in: deviating).sorted() {
            guard let root = roots[cid] else { continue }
            let counts = census(of: root, offline: offline)
            survey.shards.add(counts)
            guard counts.health != .healthy else { continue }
            survey.unhealthy.append(.init(cid: cid, name: root.options.name, shards: counts))
        }
        let pinned = placements.groups(where: \.isPinned)
        let readable = pinned.map { sample(of: $0) }.filter {
            strength(of: $0, offline: offline) > 0
        }
        survey.toleratedFailures = tolerance(of: readable, offline: offline)
        survey.rootCount = roots.count
        survey.singleReplicaCount = rootIndex.singleReplicaCount
        survey.shards.total = rootIndex.shardCount
        for group in groups where group.placement.isPinned {
            for file in group.placement.files where !file.isGood {
                survey.corrupt[file.peer, default: []].formUnion(group.members)
            }
        }
        return survey
    }
}
