import Multiformats
import ShardPlanner

/// What a peer's disk should hold.
package struct Holdings: Equatable, Sendable {
    /// A shard file to hold.
    package struct Copy: Equatable, Sendable {
        package var shard: CID
        package var generation: Int
        package var fileByteCount: Int
        /// `false` once the file was found damaged or gone.
        package var isGood: Bool
    }

    /// Files to delete: every file of the shard whose generation is lower.
    package struct Drop: Equatable, Sendable {
        package var shard: CID
        /// To be named in `confirmDropped`.
        package var generation: Int
    }

    /// By shard CID.
    package var copies: [Copy]
    /// By shard CID.
    package var drops: [Drop]
}

/// Where an open upload stands.
package struct UploadProgress: Equatable, Sendable {
    /// Shards reserved or sealed.
    package var shardCount: Int
    package var sealedCount: Int
    /// Sum of the sealed shards' block sizes.
    package var sealedPayloadByteCount: Int
    /// Bytes promised on all peers together.
    package var reservedByteCount: Int
}

extension PinsetState {
    /// The peer that does for all what one has to do: the first by ID that is up.
    package var firstPeerUp: PeerID? { sortedPeers.first { member($0)?.isUp == true } }

    /// A member or a disk; `nil` for a stranger.
    package func peer(_ peer: PeerID) -> PeerRecord? { peers[peer] }

    /// An upload, open or ended and still remembered.
    package func upload(_ id: UploadID) -> UploadRecord? { uploads[id] }

    /// Uploads that have not ended, by ID.
    package var allOpenUploads: [UploadRecord] {
        openUploads.sorted().compactMap { uploads[$0] }
    }

    /// Where an open upload stands; `nil` for one that has ended.
    package func progress(of id: UploadID) -> UploadProgress? {
        guard openUploads.contains(id), let manifest = manifests[id] else { return nil }
        var progress = UploadProgress(
            shardCount: manifest.entries.count,
            sealedCount: manifest.sealedCount - manifest.entries.vacantCount,
            sealedPayloadByteCount: Int(clamping: manifest.payloadByteCount), reservedByteCount: 0)
        for reservation in manifest.reservations {
            for _ in reservation.peers {
                progress.reservedByteCount.addClamping(reservation.byteCount)
            }
        }
        return progress
    }

    /// The reservation of an open upload's shard; `nil` when there is none, or it is sealed.
    package func reservation(_ id: UploadID, number: Int) -> Reservation? {
        guard openUploads.contains(id), let entries = manifests[id]?.entries,
            entries.indices.contains(number), case .reserved(let reservation) = entries[number]
        else { return nil }
        return reservation
    }

    /// A sealed shard of an open upload; `nil` when there is none of that number, or it is not sealed.
    package func sealedShard(_ id: UploadID, number: Int) -> ShardRecord? {
        guard openUploads.contains(id), let entries = manifests[id]?.entries,
            entries.indices.contains(number), case .sealed(let cid) = entries[number]
        else { return nil }
        return shards[cid]
    }

    /// A sealed shard, of a visible root or of an open upload.
    package func shard(_ cid: CID) -> ShardRecord? { shards[cid] }

    /// Sealed shards, of visible roots and of open uploads.
    package var shardCount: Int { placements.totals.dataCount }
    package var codedShardCount: Int { placements.totals.codedCount }
    package var fragmentCount: Int { placements.totals.fragmentCount }
    /// Visible roots.
    package var rootCount: Int { roots.count }
    /// Uploads that have not ended.
    package var openUploadCount: Int { openUploads.count { uploads[$0]?.isInternal == false } }

    /// All sealed shards in order of their CIDs, after a given one, at most `limit`.
    package func shards(after: CID? = nil, limit: Int) -> [ShardRecord] {
        members(of: placements.groups { $0.kind == .data }, after: after, limit: limit)
    }

    /// Visible roots in order of their CIDs.
    package var allRoots: [RootRecord] { roots(after: nil, limit: .max) }

    /// A page of `allRoots`.
    package func roots(after cid: CID?, limit: Int) -> [RootRecord] {
        rootIndex.all.elements(after: cid).prefix(limit).compactMap { roots[$0] }
    }

    /// Roots that can be brought back, those first that go first.
    package var allRemovedRoots: [RemovedRoot] {
        rootIndex.removalEnds.compactMap { removedRoots[$0.key] }
    }

    /// Whether an upload was ever opened, as far as that is remembered; that of a root always is.
    package func knows(_ upload: UploadID) -> Bool {
        uploads[upload] != nil || isInUse(upload)
    }

    /// Whether `expirePins` at this time would remove a root.
    package func hasPins(expiringBy time: LogTime) -> Bool {
        let deadlines = [
            rootIndex.expiries.first?.time, rootIndex.removalEnds.first?.time,
            catalog.deadlines.first?.time, catalog.locks.first?.time,
        ]
        return deadlines.compactMap { $0 }.contains { $0 <= time }
    }

    /// With which time `forgetEndedUploads` would forget what nobody need know any more: uploads that
    /// ended before `time`, or before the last `limit` ones, and drops; `nil` when there is none.
    package func endOfUploadsToForget(endedBefore time: LogTime, keeping limit: Int) -> LogTime? {
        var end = time
        if endedUploads.count > limit,
            let kept = uploads[endedUploads[endedUploads.count - limit]]?.endedAt
        {
            end = max(end, kept)
            // All of them may have ended at one time, by a clock that was ahead: then the oldest go all the same.
            if endedUploads.count > 2 * limit, uploads[endedUploads[0]]?.endedAt == end {
                end = LogTime(millisecondsSinceEpoch: end.millisecondsSinceEpoch + 1)
            }
        }
        let hasUploads = endedUploads.first.map { oldest in
            (uploads[oldest]?.endedAt).map { $0 < end } ?? true
        }
        let isDue =
            hasUploads == true || hasDropsToForget
            || endedUploads.contains(where: isOutdatedInternal)
        return isDue ? end : nil
    }

    /// The shards of a visible root in order; `nil` when it is not pinned.
    package func shards(ofRoot cid: CID) -> [ShardRecord]? {
        root(cid).map { shards(ofUpload: $0.upload) }
    }

    /// Roots that a shard belongs to, ascending; among them those that can be brought back.
    package func roots(ofShard cid: CID) -> [CID] {
        Set(uses(of: cid).flatMap { roots(ofLayer: $0.upload) }).sorted()
    }

    /// Roots with a shard on these holders that the others cannot restore, ascending.
    package func roots(lostWithout holders: Set<PeerID>) -> [CID] {
        roots(on: holders, unreadableWithout: holders)
    }

    /// Roots with a shard on `peer` that the other online peers cannot serve, ascending.
    package func roots(unreadableWithout peer: PeerID, offline: Set<PeerID> = []) -> [CID] {
        roots(
            on: withDisks([peer]),
            unreadableWithout: withDisks(offline.union([peer])).union(downPeers))
    }

    private func roots(on own: Set<PeerID>, unreadableWithout offline: Set<PeerID>) -> [CID] {
        roots(in: groups(on: own, unreadableWithout: offline))
            .filter { !hasOtherLayout($0, readableWithout: offline) }.sorted()
    }

    func groups(on own: Set<PeerID>, unreadableWithout offline: Set<PeerID>) -> [PlacementGroup] {
        placements.groups { $0.kind == .data && !own.isDisjoint(with: $0.holders) }
            .filter { group in
                let shard = sample(of: group)
                // A shard that is unreadable anyway loses nothing if these files exist elsewhere.
                return strength(of: shard, offline: offline) == 0
                    && files(of: shard).contains { file in
                        file.copies.contains { own.contains($0.peer) }
                            && !file.hasGoodCopy(outside: offline)
                    }
            }
    }

    private func hasOtherLayout(_ root: CID, readableWithout offline: Set<PeerID>) -> Bool {
        guard let pin = roots[root], !pin.retained.isEmpty, removals(of: root).isEmpty else {
            return false
        }
        let lost = pin.layouts.filter { leastStrength(of: $0, offline: offline) == 0 }
        return lost.count < pin.layouts.count && lost.allSatisfy(\.isDispensable)
    }

    /// Whether a shard, fragment or index file belongs to a pinned or restorable root, or to the
    /// base of an open upload.
    package func isNeededByRoot(_ shard: CID) -> Bool {
        uses(of: shard).contains { manifests[$0.upload]?.owner.isCommitted == true }
    }

    /// Whether an upload's shards are the content of a root that is visible or can be brought back.
    package func hasContent(of upload: UploadID) -> Bool { root(ofLayout: upload) != nil }

    func root(ofLayout id: UploadID) -> CID? { stacks[id]?.storedRoot ?? manifests[id]?.root }

    /// Whether an upload that another peer takes has space reserved on this one.
    package func isPromisedToOthers(_ peer: PeerID) -> Bool {
        let own = withDisks([peer])
        return openUploads.contains { id in
            uploads[id].map { !own.contains($0.options.coordinator) } == true
                && manifests[id]?.reservations.contains { !own.isDisjoint(with: $0.peers) } ?? false
        }
    }

    /// What a peer's disk should hold, by this state.
    package func holdings(of peer: PeerID) -> Holdings {
        Holdings(copies: copies(on: peer, after: nil, limit: .max), drops: pendingDrops(of: peer))
    }

    /// A page of the files that a peer should hold, by CID.
    package func copies(on peer: PeerID, after: CID?, limit: Int) -> [Holdings.Copy] {
        lowestFiles(on: peer, after: after, limit: limit).compactMap { cid in
            shards[cid]?.copy(on: peer).map {
                Holdings.Copy(
                    shard: cid, generation: $0.generation, fileByteCount: $0.fileByteCount,
                    isGood: $0.isGood)
            }
        }
    }

    /// The entry of `pendingDrops` for one shard.
    package func pendingDrop(of cid: CID, on peer: PeerID) -> Holdings.Drop? {
        guard let record = drops[peer]?[cid], !record.pending.isEmpty else { return nil }
        return Holdings.Drop(shard: cid, generation: record.generation)
    }

    /// The shard files that a peer still has to delete, by shard CID.
    package func pendingDrops(of peer: PeerID) -> [Holdings.Drop] {
        let drops = (drops[peer] ?? [:]).filter { !$1.pending.isEmpty }.map {
            Holdings.Drop(shard: $0, generation: $1.generation)
        }
        return drops.sorted { $0.shard < $1.shard }
    }

    /// Whether a peer is still to delete copies of a shard, among them those of this generation.
    package func isDropPending(of cid: CID, on peer: PeerID, above generation: Int) -> Bool {
        drops[peer]?[cid]?.pending.contains { $0.generation > generation } ?? false
    }

    /// Bytes that a peer still counts as used by copies of a shard that were dropped up to this generation.
    package func droppedByteCount(of cid: CID, on peer: PeerID, through generation: Int) -> Int {
        (drops[peer]?[cid]?.pending ?? []).filter { $0.generation <= generation }
            .reduce(0) { $0 + $1.fileByteCount }
    }

    /// The least generation of a copy that a peer begins to store now: the number of the last drop of the
    /// shard there, 0 for none, or the one that a damaged copy was given. Its receipt names it.
    package func generation(ofShard cid: CID, on peer: PeerID) -> Int {
        shards[cid]?.copy(on: peer)?.replacementGeneration ?? drops[peer]?[cid]?.generation ?? 0
    }

    /// The generation of the good copy that a peer has of a shard, or the one that a new copy gets.
    package func generationToStore(ofShard cid: CID, on peer: PeerID) -> Int {
        // What is known of drops is forgotten while copies live on, so the copy goes first.
        guard let copy = shards[cid]?.copy(on: peer) else {
            return generation(ofShard: cid, on: peer)
        }
        return copy.replacementGeneration ?? copy.generation
    }

    /// Why a shard is where it is: the decision that placed its newest copies.
    package func why(_ cid: CID) -> KeptDecision? { shards[cid]?.decision }

    /// Decides again what `decision` decided, with verdicts for every peer.
    ///
    /// Asked of the state just before the decision's command it gives the same peers and the same
    /// input digest; asked of a later one, what would be decided now.
    package func replay(
        _ decision: KeptDecision
    ) throws(AllocationError) -> AllocationDecision {
        let request = AllocationRequest(
            upload: decision.upload, shardNumber: decision.shardNumber,
            shardByteCount: decision.shardByteCount, policy: decision.policy,
            keeping: decision.keeping, excluding: decision.excluding,
            atMilliseconds: decision.logTime.millisecondsSinceEpoch,
            rulesVersion: decision.rulesVersion)
        do {
            return try allocate(request, among: capacities)
        } catch {
            guard let repeated = allocateInReserve(request, inputDigest: decision.inputDigest)
            else { throw error }
            return repeated
        }
    }

    /// What it takes to tell where shards would go.
    package var planner: ShardPlacementPlan {
        ShardPlacementPlan(capacities: capacities, time: logTime, rulesVersion: rulesVersion)
    }
}

/// Where the shards of an upload would go if it were the only one: nothing is reserved.
package struct ShardPlacementPlan: Sendable {
    /// The planned shards count as reserved.
    package private(set) var capacities: [PeerCapacity]
    private let time: LogTime
    private let rulesVersion: Int

    init(capacities: [PeerCapacity], time: LogTime, rulesVersion: Int) {
        self.capacities = capacities
        self.rulesVersion = rulesVersion
        self.time = time
    }

    /// The peers of the next shard.
    ///
    /// - Parameter fileByteCount: Length of its file, at least 1.
    package mutating func place(
        _ upload: UploadID, number: Int, fileByteCount: Int, policy: AllocationPolicy
    ) throws(AllocationError) -> [PeerID] {
        let form = policy.redundancy.forShard(fileByteCount: fileByteCount)
        let byteCount =
            form.scheme?.largestFragmentByteCount(shardByteCount: fileByteCount) ?? fileByteCount
        let chosen = try allocate(
            AllocationRequest(
                upload: upload, shardNumber: number, shardByteCount: byteCount,
                policy: policy, atMilliseconds: time.millisecondsSinceEpoch,
                rulesVersion: rulesVersion),
            among: capacities
        ).chosen.prefix(form.targetFileCount)
        for index in capacities.indices where chosen.contains(capacities[index].peer) {
            capacities[index].reservedByteCount += byteCount
        }
        return Array(chosen)
    }
}
