import Multiformats
import ShardPlanner

/// Derives the conditions of many roots, at a cost that does not grow with the shards they share.
///
/// It evaluates each placement once, and each sequence of layers that a stack begins with. A state
/// at another log index discards these results.
package struct RootAssessor: Sendable {
    /// What a root or a draft write requires of its shards.
    struct Terms: Hashable, Sendable {
        let policies: [AllocationPolicy]
        let combined: AllocationPolicy

        init(_ root: RootRecord) {
            combined = root.options.policy
            policies = root.claimPolicies.isEmpty ? [combined] : root.claimPolicies
        }

        init(_ policy: AllocationPolicy) { (policies, combined) = ([policy], policy) }
    }

    /// What holds for all shards with one placement.
    private struct Verdict: Sendable {
        let condition: ShardCondition
        /// `nil` for a census.
        let details: Details?
    }

    private struct Details: Sendable {
        let protection: Protection
        let redundancy: Redundancy
        let files: [Placement.File]
        let peers: [PeerID]
        let isShared: Bool
        let isConverting: Bool
    }

    private struct VerdictKey: Hashable, Sendable {
        /// The position of the terms' empty prefix in `sums`.
        let origin: Int
        let group: PlacementIndex.GroupID
    }

    /// Extends the prefix at a position of `sums` by a layer.
    private struct Step: Hashable, Sendable {
        let prefix: Int
        let layer: UploadID
    }

    package let offline: Set<PeerID>
    private var index: LogIndex?
    private var origins: [Terms: Int] = [:]
    private var steps: [Step: Int] = [:]
    private var sums: [RootCondition] = []
    private var verdicts: [VerdictKey: Verdict] = [:]
    /// The worst condition of each placement among the roots and drafts so far.
    private(set) var worst: [PlacementIndex.GroupID: ShardCondition] = [:]
    /// The shards and placements that have been added to a sum, as a measure of the cost.
    private(set) var visitCount = 0

    private let isCensusOnly: Bool
    /// The shards of each layer by placement, in the state of one log index.
    private var layers: (index: LogIndex, groups: [UploadID: [(PlacementIndex.GroupID, Int)]])?

    /// - Parameter isCensusOnly: Leaves the rest of each `RootCondition` empty, which is much faster.
    package init(offline: Set<PeerID>, isCensusOnly: Bool = false) {
        self.offline = offline
        self.isCensusOnly = isCensusOnly
    }

    /// Speeds up a census of most roots, which would otherwise look up each of their shards.
    mutating func indexLayers(in state: PinsetState) {
        guard isCensusOnly, state.ungrouped.isEmpty else { return }
        var groups: [UploadID: [(PlacementIndex.GroupID, Int)]] = [:]
        for group in state.placements.groups(where: { _ in true }) {
            for (layer, tally) in group.uses {
                groups[layer, default: []].append((group.id, tally.count))
            }
        }
        layers = (state.appliedIndex, groups)
    }

    package mutating func condition(of root: RootRecord, in state: PinsetState) -> RootCondition {
        let (terms, layouts) = (Terms(root), root.permanentLayouts)
        var sum = RootCondition()
        if layouts.count == 1 {
            sum = self.sum(ofLayout: root.upload, terms, in: state)
        } else {
            let cids = Set(layouts.flatMap { state.shardCIDs(ofUpload: $0.upload) })
            add(cids, to: &sum, terms, origin: origin(of: terms, in: state), in: state)
        }
        sum.toleratedFailures = state.tolerance(of: Array(sum.protections))
        return sum
    }

    package mutating func census(of draft: Draft, in state: PinsetState) -> ShardCensus {
        draft.writes.reduce(into: ShardCensus()) {
            $0.add(sum(ofLayout: $1.id, Terms($1.policy), in: state).census)
        }
    }

    package mutating func toleratedFailures(of draft: Draft, in state: PinsetState)
        -> FailureTolerance?
    {
        state.tolerance(
            of: draft.writes.flatMap {
                sum(ofLayout: $0.id, Terms($0.policy), in: state).protections
            })
    }

    /// Counts each shard once, with its worst condition among the roots that have been assessed.
    package func census(ofDistinct cids: some Sequence<CID>, in state: PinsetState) -> ShardCensus {
        cids.reduce(into: ShardCensus()) { census, cid in
            let group = state.shards.number(ofShard: cid).flatMap(state.shards.group(of:))
            census.add(1, group.flatMap { worst[$0] } ?? .healthy)
        }
    }

    private mutating func origin(of terms: Terms, in state: PinsetState) -> Int {
        if index != state.appliedIndex {
            (index, origins, steps, sums, verdicts) = (state.appliedIndex, [:], [:], [], [:])
        }
        if let known = origins[terms] { return known }
        origins[terms] = sums.count
        sums.append(RootCondition())
        return sums.count - 1
    }

    private mutating func sum(ofLayout id: UploadID, _ terms: Terms, in state: PinsetState)
        -> RootCondition
    {
        let (origin, repeated) = (origin(of: terms, in: state), state.stacks[id]?.repeated ?? [:])
        var prefix = origin
        for layer in state.layers(of: id) {
            // The shards that a layer repeats follow from its prefix.
            let step = Step(prefix: prefix, layer: layer)
            if steps[step] == nil {
                var sum = sums[prefix]
                let count = state.manifests[layer]?.entries.count ?? 0
                if repeated[layer] == nil, let layers, layers.index == state.appliedIndex {
                    for (id, count) in layers.groups[layer] ?? [] {
                        sum.census.add(count, condition(of: id, terms, origin: origin, in: state))
                    }
                } else if repeated[layer] == nil, state.ungrouped.isEmpty,
                    count > state.placements.groupCount
                {
                    addGroups(of: layer, to: &sum, terms, origin: origin, in: state)
                } else {
                    let cids = state.shardCIDs(
                        in: [layer], skipping: repeated, from: 0, limit: .max)
                    add(cids, to: &sum, terms, origin: origin, in: state)
                }
                steps[step] = sums.count
                sums.append(sum)
            }
            prefix = steps[step] ?? prefix
        }
        return sums[prefix]
    }

    private mutating func addGroups(
        of layer: UploadID, to sum: inout RootCondition, _ terms: Terms, origin: Int,
        in state: PinsetState
    ) {
        for group in state.placements.groups(where: { _ in true }) {
            guard let tally = group.uses[layer] else { continue }
            let verdict = verdict(on: group, terms, origin: origin, in: state)
            add(tally, verdict, to: &sum, terms)
        }
    }

    private mutating func add(
        _ cids: some Sequence<CID>, to sum: inout RootCondition, _ terms: Terms, origin: Int,
        in state: PinsetState
    ) {
        for cid in cids {
            var tally = PlacementGroup.Tally()
            let number = state.shards.number(ofShard: cid)
            let id = number.flatMap(state.shards.group(of:))
            if isCensusOnly, let id,
                let known = verdicts[VerdictKey(origin: origin, group: id)]?.condition
            {
                sum.census.add(1, known)
            } else if let number, let group = id.flatMap({ state.placements[$0] }) {
                tally.add(state.shards.description(of: number), times: 1)
                add(tally, verdict(on: group, terms, origin: origin, in: state), to: &sum, terms)
            } else if let shard = state.shards[cid] {
                // A command is changing the shard.
                tally.add(shard.description, times: 1)
                add(tally, verdict(on: shard, in: nil, terms, in: state), to: &sum, terms)
            }
        }
    }

    private mutating func add(
        _ tally: PlacementGroup.Tally, _ verdict: Verdict, to sum: inout RootCondition,
        _ terms: Terms
    ) {
        visitCount += 1
        sum.census.add(tally.count, verdict.condition)
        guard let verdict = verdict.details else { return }
        sum.protections.insert(verdict.protection)
        sum.referencedByteCount.addClamping(tally.storedByteCount)
        sum.payloadByteCount.addClamping(tally.payloadByteCount)
        sum.compressedCount += tally.compressedCount
        if !verdict.isShared { sum.uniqueByteCount.addClamping(tally.storedByteCount) }
        if verdict.isConverting { sum.convertingShardCount += tally.count }
        let own = terms.combined.redundancy.forShard(
            fileByteCount: tally.fileByteCount / tally.count)
        let stored = verdict.redundancy
        if (stored.scheme, stored.maximumFactor) != (own.scheme, own.maximumFactor) {
            sum.sharedRedundancies.insert(stored)
        }
        for peer in verdict.peers { sum.shardCountsByPeer[peer, default: 0] += tally.count }
        for file in verdict.files {
            if file.isGood {
                sum.filesByHolder[file.peer, default: HeldFiles()].intact += tally.count
            } else {
                sum.filesByHolder[file.peer, default: HeldFiles()].corrupt += tally.count
            }
        }
    }

    private mutating func condition(
        of id: PlacementIndex.GroupID, _ terms: Terms, origin: Int, in state: PinsetState
    ) -> ShardCondition {
        if let known = verdicts[VerdictKey(origin: origin, group: id)]?.condition { return known }
        guard let group = state.placements[id] else { preconditionFailure("the index is current") }
        return verdict(on: group, terms, origin: origin, in: state).condition
    }

    private mutating func verdict(
        on group: PlacementGroup, _ terms: Terms, origin: Int, in state: PinsetState
    ) -> Verdict {
        let key = VerdictKey(origin: origin, group: group.id)
        if let known = verdicts[key] { return known }
        let verdict = verdict(on: state.sample(of: group), in: group, terms, in: state)
        verdicts[key] = verdict
        worst[group.id] = max(verdict.condition, worst[group.id] ?? verdict.condition)
        return verdict
    }

    private func verdict(
        on shard: ShardRecord, in group: PlacementGroup?, _ terms: Terms, in state: PinsetState
    ) -> Verdict {
        let condition = state.condition(of: shard, under: terms, offline: offline)
        guard !isCensusOnly else { return Verdict(condition: condition, details: nil) }
        let placement = group?.placement ?? state.placement(of: shard)
        let holders = placement.holders
        let regular = offline.isDisjoint(with: holders) ? group?.protection : nil
        let details = Details(
            protection: regular ?? state.protection(of: shard, offline: offline),
            redundancy: shard.redundancy, files: placement.files, peers: state.owners(of: holders),
            isShared: placement.isShared, isConverting: shard.isConverting)
        return Verdict(condition: condition, details: details)
    }
}
