import Multiformats
import ShardPlanner

/// Shards that cannot leave a draining peer until an operator intervenes.
package struct DrainStall: Equatable, Sendable {
    package enum Cause: CaseIterable, Sendable {
        /// The pins' allocations exclude every peer that could store the shards.
        case allocations
        /// Every other peer is nearly full, down, draining or already a holder.
        case noTarget
        /// The files are corrupt, and their shards have too few intact ones to rebuild them.
        case lostShard
        /// The files are copied, but their shards would survive less without the peer, because the
        /// better places are full or down.
        case weaker
    }

    package var peer: PeerID
    package var cause: Cause
    package var shardCount: Int
    /// The names of the affected roots, including removed roots that are still restorable.
    package var roots: [CID: String]
    /// The labels of the affected drafts.
    package var drafts: [String] = []
    /// For `weaker`, the daemons on which the files belong.
    package var awaitedPeers: Set<PeerID> = []

    package init(peer: PeerID, cause: Cause, shardCount: Int, roots: [CID: String]) {
        self.peer = peer
        self.cause = cause
        self.shardCount = shardCount
        self.roots = roots
    }
}

extension PinsetState {
    /// Drains that repair cannot complete, ordered by peer and cause.
    package var drainStalls: [DrainStall] { drainingHolders.flatMap(drainStalls(of:)) }

    package var drainingHolders: [PeerID] { holders.filter(\.isDraining).map(\.peer) }

    /// How much more space the drains need in order to finish.
    package var drainShortfallByteCount: Int {
        let draining = holders.filter { $0.isDraining && $0.copyCount > 0 }
        guard !draining.isEmpty else { return 0 }
        let isYielding = draining.contains(where: yieldsToUploads)
        var available = 0
        for target in holders where target.isReliable {
            available.addClamping(isYielding ? max(0, target.spareByteCount) : target.freeByteCount)
        }
        return max(0, missingFiles(lost: []).byteCount - available)
    }

    /// Whether the files of these peers and disks have enough targets and space elsewhere.
    package func canDrain(_ ids: Set<PeerID>) -> Bool {
        var state = self
        for id in withDisks(ids) where peers[id] != nil {
            state.holderTable.update(id) { $0.isDraining = true }
        }
        return state.drainShortfallByteCount == 0
            && state.drainingHolders.allSatisfy { holder in
                state.drainStalls(of: holder).allSatisfy { $0.cause == .weaker }
            }
    }

    /// Whether moving a holder's files must leave its targets space for uploads. The drain of a
    /// failed disk is a repair, which may use all of it. Commits of edits depend on the targets of
    /// repair, so the rule begins with a cluster version.
    func yieldsToUploads(_ holder: PeerRecord) -> Bool {
        rules.drainsYieldToUploads && holder.isDraining
            && (holder.isUp || peers[holder.owner]?.isUp == false)
    }

    /// The names of pinned or restorable roots; empty for an unnamed root.
    package func names(ofRoots cids: some Sequence<CID>) -> [CID: String] {
        cids.reduce(into: [:]) { names, cid in
            let removed = removals(of: cid).last.flatMap { removedRoots[$0]?.record }
            names[cid] = (root(cid) ?? removed)?.options.name ?? ""
        }
    }

    package func drainStalls(of peer: PeerID) -> [DrainStall] {
        var awaited: Set<PeerID> = []
        func cause(_ files: [ShardRecord]) -> DrainStall.Cause? {
            if let cause = stall(of: files, leaving: peer) { return cause }
            guard let better = awaitedHolders(of: files, leaving: peer) else { return nil }
            awaited.formUnion(better.map(owner))
            return .weaker
        }
        var stalls: [DrainStall.Cause: (count: Int, layers: Set<UploadID>)] = [:]
        func add(_ cause: DrainStall.Cause?, count: Int, usedBy layers: some Sequence<UploadID>) {
            guard let cause else { return }
            stalls[cause, default: (0, [])].count += count
            stalls[cause]?.layers.formUnion(layers)
        }
        for group in dataGroups(on: [peer]) {
            let causes = extremes(of: group).prefix(group.sizes.count).map(cause)
            if Set(causes).count == 1 {
                add(causes[0], count: group.members.count, usedBy: group.uses.keys)
                continue
            }
            // Only some of these shards fit elsewhere.
            for shard in members(of: [group], after: nil, limit: .max) {
                add(
                    cause(files(of: shard)), count: 1,
                    usedBy: uses(of: shard.description.cid).map(\.upload))
            }
        }
        return DrainStall.Cause.allCases.compactMap { cause in
            guard let (count, layers) = stalls[cause] else { return nil }
            var stall = DrainStall(
                peer: peer, cause: cause, shardCount: count,
                roots: names(ofRoots: Set(layers.flatMap { roots(ofLayer: $0) })))
            stall.drafts = drafts(withLayerIn: layers).map(label(of:))
            if cause == .weaker { stall.awaitedPeers = awaited }
            return stall
        }
    }

    /// The holders that a shard needs in order to keep its protection without a working peer.
    ///
    /// - Returns: `nil` unless its files are copied and repair cannot move them now. Empty if the
    ///   placement rule knows no better place, as it may before cluster version 9.
    private func awaitedHolders(of files: [ShardRecord], leaving peer: PeerID) -> [PeerID]? {
        guard peers[peer]?.isUp == true,
            files.allSatisfy({ $0.copy(on: peer) == nil || !goodHolders(of: $0).isEmpty }),
            !keepsProtection(files[0], removing: [peer], leaving: spread.topology),
            case let counted = peersThatCount(without: downPeers),
            !files.contains(where: { isShort($0, among: counted) || hasSurplus($0) }),
            relocationStep(for: files, lost: downPeers) == nil
        else { return nil }
        return relocationStep(for: files) { _ in spread.sites }?.improvement.targets ?? []
    }

    /// Why one of a shard's files cannot leave a peer.
    private func stall(of files: [ShardRecord], leaving peer: PeerID) -> DrainStall.Cause? {
        let down = downPeers
        let counted = peersThatCount(without: down)
        for file in files where file.copy(on: peer) != nil {
            if !file.copies.contains(where: \.isGood), strength(of: files[0], offline: []) == 0 {
                return .lostShard
            }
            guard goodHolders(of: file).isEmpty || isShort(file, among: counted, leaving: [peer]),
                // A shard that only a finishing upload uses has no allowed peers yet.
                peersAllowed(for: file)?.isEmpty != true,
                !hasTarget(for: file, lost: down)
            else { continue }
            let isConfined = peersAllowed(for: file) != nil && !peersWithSpace(for: file).isEmpty
            return isConfined ? .allocations : .noTarget
        }
        return nil
    }
}
