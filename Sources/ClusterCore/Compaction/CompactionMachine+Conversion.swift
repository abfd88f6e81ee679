import Multiformats
import Pinset
import ShardPlanner

/// Selects the shards that a round compresses or decompresses after a change of policy (RFC 0039).
///
/// Like a join, a conversion takes shards with the same users and keeps all their listed blocks.
extension CompactionMachine {
    /// The next round that converts shards of a layer or a flat layout.
    mutating func conversion(of layer: UploadID, in state: PinsetState) -> Round? {
        guard let first = state.holders(ofLayer: layer).first,
            let compresses = state.wantedCompression(ofLayout: first)
        else { return nil }
        let shards = state.shards(ofUpload: layer).filter {
            $0.description.isCompressed != compresses && !examined.contains($0.description.cid)
        }
        let groups = Dictionary(grouping: shards) { state.users(of: [$0]) }
        for (users, group) in groups.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            let layouts = users.compactMap { Layout($0, isJoin: true, in: state) }
            let isIdle = layouts.count == users.count && !users.contains(where: state.isBusy)
            guard !isIdle || state.wantedCompression(ofUsers: users) == compresses else { continue }
            var taken =
                isIdle ? convertible(group, of: layouts, compressing: compresses, in: state) : group
            if taken.isEmpty {
                totals.oversizeShardCount += group.count
            } else if request.isDryRun {
                taken = group
            }
            guard isIdle, !taken.isEmpty, isHealthy(taken, in: state) else {
                totals.postponedShardCount += group.count
                postpone([], of: .conversion(layer))
                continue
            }
            let cids = taken.map(\.description.cid)
            examined.formUnion(cids)
            return Round(
                seed: .conversion(layer), shards: taken, layouts: layouts, small: Set(cids))
        }
        return nil
    }

    /// The number of datasets whose decompression waits for free space or quota. Any peer can tell,
    /// because a round follows from the state.
    package static func stalledDatasetCount(seenBy peer: PeerID, in state: PinsetState) -> Int {
        state.layersToDecompress.count { layers in
            layers.contains { layer in
                var machine = CompactionMachine(coordinator: peer)
                return machine.conversion(of: layer, in: state) == nil
                    && machine.totals.oversizeShardCount > 0
            }
        }
    }

    /// The form of the shard that takes the place of this one.
    func compressesReplacement(of shard: ShardRecord, in round: Round) -> Bool {
        // Only a conversion checks that there is space for the larger form.
        if case .conversion = round.seed { return !shard.description.isCompressed }
        return shard.description.isCompressed
    }

    /// A replacement has the form that its policy asks for. If a policy change makes that larger
    /// than the files it replaces, it needs free space, because it would stay in the reserve.
    func canReplace(
        _ shard: ShardRecord, keeping liveByteCount: Int, in round: Round, _ state: PinsetState
    ) -> Bool {
        guard shard.isConverting else { return true }
        let fileCount = shard.redundancy.scheme?.fragmentCount ?? shard.redundancy.requiredStrength
        let overhead = Double(fileCount) / Double(shard.redundancy.scheme?.dataCount ?? 1)
        let share = Double(liveByteCount) / Double(max(1, shard.description.payloadByteCount))
        let occupied = state.files(of: shard).reduce(0) {
            $0 + $1.description.fileByteCount * $1.copies.count
        }
        return overhead * share * Double(shard.description.fileByteCount) <= Double(occupied)
            || round.layouts.allSatisfy {
                state.hasSpace(for: 2 * (round.copiedByteCount + liveByteCount), $0.policy, 0)
            }
    }

    /// Without free space, a replacement gets only the optional replicas that its originals have.
    /// Repair adds the others later, outside the reserve.
    func limitingReplicas(of policy: AllocationPolicy, in round: Round, _ state: PinsetState)
        -> AllocationPolicy
    {
        let low = policy.redundancy.awaitedStrength
        let high = policy.replicationMax
        guard policy.erasure == nil,
            case let count = round.shards.map(state.placedStrength).reduce(low, max), count < high,
            !state.hasSpace(for: 2 * round.copiedByteCount, policy, high)
        else { return policy }
        return policy.with(.replicas(min: low, max: count), on: policy.userAllocations)
    }

    /// The first shards that one round can convert.
    ///
    /// Compressing frees space, so it may use the reserve like any compaction. Decompressing leaves
    /// the reserve alone, half of the free space to clients, and every owner within its quota.
    private func convertible(
        _ shards: [ShardRecord], of layouts: [Layout], compressing: Bool, in state: PinsetState
    ) -> [ShardRecord] {
        let limit = min(roundByteLimit, state.rewriteByteLimit)
        var taken = Array(shards.prefix(Self.roundShardLimit))
        while let first = taken.first {
            let byteCount = taken.reduce(0) { $0 + $1.description.payloadByteCount }
            if byteCount <= limit || taken.count == 1 {
                if compressing { break }
                let growth = PinsetState.charge(ofDecompressing: taken)
                let replicaCount = taken.map(\.copies.count).max() ?? 0
                let isWithinQuotas = state.chargedOwners(of: first).allSatisfy {
                    (state.charge(ofOwner: $0) + growth).byteCount <= state.quota(ofOwner: $0)
                        ?? .max
                }
                if isWithinQuotas,
                    layouts.allSatisfy({
                        state.hasSpace(for: 2 * byteCount, $0.policy, replicaCount)
                    })
                {
                    break
                }
            }
            taken.removeLast((taken.count + 3) / 4)
        }
        return taken
    }
}
