import Multiformats
import ShardPlanner

/// Applies `ReleaseGuard` to the files of one shard, and to shards that replace others.
extension PinsetState {
    package var ranking: Ranking { rules.enforcesGuard ? .tolerance : .crowding }

    /// The shard that a file is a replica or a fragment of.
    func shard(of file: ShardRecord) -> ShardRecord {
        file.fragmentOf.flatMap { shards[$0.shard] } ?? file
    }

    func releaseGuard(for shard: ShardRecord, on members: Topology? = nil) -> ReleaseGuard {
        ReleaseGuard(for: shard, demands: demands(on: shard), on: members ?? spread.topology)
    }

    /// Whether a shard can give up some of its files.
    func keepsProtection(_ shard: ShardRecord, without isReleased: (ListedFiles.Entry) -> Bool)
        -> Bool
    {
        let files = ListedFiles(of: shard, in: self)
        let releaseGuard = releaseGuard(for: shard)
        let after = files.removing(where: isReleased).tolerances
        // The usual case needs no search among the duplicates or forms of before.
        let best = releaseGuard.required(of: .unlimited)
        return after.allSatisfy { $0.covers(best) }
            || releaseGuard.allows(files.tolerances, toBecome: after)
    }

    // MARK: - Replacing shards

    /// Whether the shards that a compaction or a join has written may replace others.
    ///
    /// Any block may come from the strongest of those. A compaction that frees space needs only the
    /// protection that the holders with free space can give, so that a full cluster can delete data.
    package func keepsProtection(replacing old: [CID], with new: [CID]) -> Bool {
        let (released, written) = (old.compactMap { shards[$0] }, new.compactMap { shards[$0] })
        let before = strongestTolerances(of: released)
        func byteCount(_ shards: [ShardRecord]) -> Int128 {
            shards.reduce(0) { $0 + Int128($1.description.storedByteCount) }
        }
        let freesSpace = byteCount(written) < byteCount(released)
        return distinctPlacements(written).allSatisfy { shard in
            let policies = Set(shard.uses.flatMap { manifests[$0.upload]?.policies ?? [] })
            let members = freesSpace ? members(withSpaceFor: shard) : spread.topology
            return ReleaseGuard(for: shard, policies: policies, on: members)
                .allows(before, toBecome: ListedFiles(of: shard, in: self).tolerances)
        }
    }

    /// The shards whose replacements would fail `keepsProtection` if they were written now.
    package func shardsWeakened(byRewriting candidates: [ShardRecord], freeingSpace: Bool)
        -> Set<CID>
    {
        let byteCount = candidates.map(Self.largestFileByteCount).max() ?? 0
        let withSpace = spread.topology.filter { peers[$0.peer]?.freeByteCount ?? 0 >= byteCount }
        let usable = withSpace.filter { peers[$0.peer]?.isUp == true }
        let members = freeingSpace ? withSpace : spread.topology
        guard usable.sites.count < members.sites.count else { return [] }
        let weakened = distinctPlacements(candidates).filter { shard in
            let before = ListedFiles(of: shard, in: self).tolerance(.listed)
            let after = releaseGuard(for: shard, on: usable).attainable(from: .unlimited)
            return !releaseGuard(for: shard, on: members).allows([before], toBecome: [after])
        }
        let groups = Set(weakened.map(\.group))
        return Set(candidates.filter { groups.contains($0.group) }.map(\.description.cid))
    }

    /// Whether a root's current layout may replace another.
    ///
    /// No shard may be weaker than the other's weakest. A file may also have moved from the strongest
    /// shard that only the other layout has to any shard that only the current one has.
    func keepsProtection(of pin: RootRecord, without other: ShardLayout) -> Bool {
        let policies = Set([pin.options.policy] + pin.claimPolicies)
        func keep(_ before: [Tolerance], in kept: [ShardRecord]) -> Bool {
            distinctPlacements(kept).allSatisfy { shard in
                ReleaseGuard(for: shard, policies: policies, on: spread.topology)
                    .allows(before, toBecome: ListedFiles(of: shard, in: self).tolerances)
            }
        }
        let released = samples(ofUpload: other.upload).map(\.shard)
        let weakest = tolerances(of: released, combinedBy: Tolerance.limited)
        guard keep(weakest, in: samples(ofUpload: pin.upload).map(\.shard)) else { return false }
        guard guardsFiles else { return true }
        let old = Set(shardCIDs(ofUpload: other.upload))
        let new = Set(shardCIDs(ofUpload: pin.upload))
        let strongest = strongestTolerances(of: old.subtracting(new).compactMap { shards[$0] })
        return keep(strongest, in: new.subtracting(old).compactMap { shards[$0] })
    }

    // MARK: - Merging writes

    /// Whether the new shards of an upload may replace the writes of a draft.
    ///
    /// They need only the protection that holders with free space can give, because a draft must
    /// accept removals on a full cluster, and only a merge frees their space.
    func keepsProtection(merging writes: [DraftWrite], into upload: UploadID) -> Bool {
        let before = strongestTolerances(of: writes.flatMap(shardsAtStake))
        let borrowed = Set(writes.flatMap(\.layers).flatMap(shardCIDs(ofUpload:)))
        let written = shards(ofUpload: upload).filter { !borrowed.contains($0.description.cid) }
        let policy = AllocationPolicy.combining(writes.map(\.policy))
        return distinctPlacements(written).allSatisfy { shard in
            ReleaseGuard(for: shard, policies: [policy], on: members(withSpaceFor: shard))
                .allows(before, toBecome: ListedFiles(of: shard, in: self).tolerances)
        }
    }

    /// The shards that a merge can take from a write: those that nothing else keeps, and the first
    /// of its own layer. That one was placed with the list of changes, which every merge rewrites.
    func shardsAtStake(inMergeOf write: DraftWrite) -> [ShardRecord] {
        let layers = Set(write.layers)
        let exclusive = write.layers.flatMap { shards(ofUpload: $0) }.filter { shard in
            shard.uses.allSatisfy { layers.contains($0.upload) || !isAcknowledged($0.upload) }
        }
        return exclusive + write.layers.suffix(1).compactMap { shard(ofUpload: $0, number: 0) }
    }

    /// Whether a root, a draft or a version's attributes have this layer.
    func isAcknowledged(_ layer: UploadID) -> Bool {
        manifests[layer]?.root != nil || isInStack(layer)
    }

    // MARK: - Tolerances

    /// By `ListedFiles.View`; empty if there is no shard.
    func strongestTolerances(of shards: [ShardRecord]) -> [Tolerance] {
        tolerances(of: shards, combinedBy: Tolerance.raised)
    }

    /// By `ListedFiles.View`; empty if there is no shard.
    private func tolerances(
        of shards: [ShardRecord], combinedBy combine: (Tolerance) -> (Tolerance) -> Tolerance
    ) -> [Tolerance] {
        let all = distinctPlacements(shards).map { ListedFiles(of: $0, in: self).tolerances }
        return all.dropFirst().reduce(all.first ?? []) { zip($0, $1).map { combine($0)($1) } }
    }

    private func distinctPlacements(_ shards: [ShardRecord]) -> [ShardRecord] {
        var seen: Set<PlacementIndex.GroupID> = []
        return shards.filter { $0.group.map { seen.insert($0).inserted } ?? true }
    }

    /// The members that hold a file of a new shard, or that could have taken its reservation.
    private func members(withSpaceFor shard: ShardRecord) -> Topology {
        let byteCount = max(shard.decision.shardByteCount, Self.largestFileByteCount(of: shard))
        let holders = Set(files(of: shard).flatMap(\.copies).map(\.peer))
        return spread.topology.filter {
            holders.contains($0.peer) || peers[$0.peer]?.freeByteCount ?? 0 >= byteCount
        }
    }

    private static func largestFileByteCount(of shard: ShardRecord) -> Int {
        let byteCount = shard.description.fileByteCount
        return shard.redundancy.scheme?.largestFragmentByteCount(shardByteCount: byteCount)
            ?? byteCount
    }
}
