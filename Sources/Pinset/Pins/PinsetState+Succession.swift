import Multiformats
import ShardPlanner

/// A pin's current layout, and the shards that must be read before it replaces the others.
package struct UnverifiedLayout: Equatable, Sendable {
    package let root: CID
    package let layout: UploadID
    package let shards: [CID]
}

/// Decides which layouts of a root survive when it is added again (RFC 0016).
extension PinsetState {
    /// Roots that `releaseReplacedLayouts` would change, ascending.
    package var rootsWithReplacedLayouts: [CID] {
        let down = downPeers
        let unreadable = placements.irregularGroups(orOn: down).filter {
            $0.placement.isPinned && strength(of: sample(of: $0), offline: down) == 0
        }
        return roots(in: unreadable).union(rootIndex.withReplaceableLayouts).sorted().filter {
            roots[$0].map { settled($0, verified: nil) != $0 } ?? false
        }
    }

    /// Layouts that would replace others once their shards have been read, by root.
    package var unverifiedLayouts: [UnverifiedLayout] {
        guard rules.verifiesLayouts else { return [] }
        return rootIndex.withReplaceableLayouts.sorted().compactMap { cid in
            guard let pin = roots[cid] else { return nil }
            let unread = pin.retained.filter { isReplaceable($0, in: pin) }
                .flatMap { shardsToVerify(of: pin.layout, replacing: $0) }
            if unread.isEmpty { return nil }
            return UnverifiedLayout(root: cid, layout: pin.upload, shards: Set(unread).sorted())
        }
    }

    /// - Parameter verified: A layout whose shards have just been read or written.
    mutating func releaseReplacedLayouts(_ cid: CID, verified: UploadID? = nil) -> Outcome {
        if let pin = roots[cid] { store(pin, verified: verified) }
        return .done
    }

    /// A pin with a readable current layout, if it has one, and without the layouts that it replaces.
    func settled(_ record: RootRecord, verified: UploadID?) -> RootRecord {
        var pin = record
        if rules.verifiesLayouts, !pin.retained.isEmpty, leastStrength(of: pin.layout) == 0,
            let index = pin.retained.firstIndex(where: { leastStrength(of: $0) > 0 })
        {
            (pin.layout, pin.retained[index]) = (record.retained[index], record.layout)
        }
        if rules.hasClaims { settleLayoutsOfOwners(&pin) }
        pin.retained = pin.retained.filter { layout in
            guard isReplaceable(layout, in: pin) else { return true }
            return rules.verifiesLayouts && pin.upload != verified
                && !shardsToVerify(of: pin.layout, replacing: layout).isEmpty
        }
        return pin
    }

    /// The layouts that have the shards of `new` and unreachable blocks, which the index of a layout
    /// that reuses those shards does not list.
    func layouts(of pin: RootRecord, withBlocksOmittedBy new: ShardLayout) -> [ShardLayout] {
        guard new.liveByteCount != nil else { return [] }
        return pin.layouts.filter { $0.clusterDAG == new.clusterDAG && !$0.hasOnlyReachableBlocks }
    }

    /// Whether a layout lists every block of another one that has the same shards.
    func covers(_ layout: ShardLayout, _ other: ShardLayout) -> Bool {
        if other.hasOnlyReachableBlocks || layout.liveByteCount == nil { return true }
        guard let own = indexes[layout.upload], let theirs = indexes[other.upload] else {
            return false
        }
        return shardCIDs(ofUpload: own.upload) == shardCIDs(ofUpload: theirs.upload)
    }

    /// The lowest strength on live peers among the shards of a layout.
    func leastStrength(of layout: ShardLayout) -> Int {
        leastStrength(of: layout, offline: downPeers)
    }

    func leastStrength(of layout: ShardLayout, offline: Set<PeerID>) -> Int {
        samples(ofUpload: layout.upload).map { strength(of: $0.shard, offline: offline) }.min()
            ?? .max
    }

    /// Owners whose layout is lost return to the current one. If no claim uses the current one, an
    /// owner's layout takes its place.
    private func settleLayoutsOfOwners(_ pin: inout RootRecord) {
        for index in pin.retained.indices where pin.retained[index].claims?.users.isEmpty == false {
            guard leastStrength(of: pin.retained[index], offline: []) == 0 else { continue }
            pin.retained[index].claims?.users = []
        }
        let users = Set(pin.retained.flatMap { $0.claims?.users ?? [] })
        guard !users.isEmpty, users.isSuperset(of: catalog.claimsOfRoot[pin.root] ?? []),
            let index = pin.retained.firstIndex(where: {
                $0.claims?.users.isEmpty == false && leastStrength(of: $0) > 0
            })
        else { return }
        let previous = pin.layout
        pin.layout = pin.retained[index]
        pin.retained[index] = previous
    }

    /// Whether releasing a retained layout costs no block, and no replica that the pin asks for.
    private func isReplaceable(_ layout: ShardLayout, in pin: RootRecord) -> Bool {
        guard layout.isDispensable else { return false }
        let held = samples(ofUpload: layout.upload).map { strength(of: $0.shard) }.max()
        let needed = min(held ?? 0, pin.options.policy.redundancy.targetStrength)
        return leastStrength(of: pin.layout) >= max(1, needed) && isSpread(pin, asWellAs: layout)
    }

    /// Empty if the shards of either layout include those of the other.
    private func shardsToVerify(of layout: ShardLayout, replacing old: ShardLayout) -> [CID] {
        let (kept, released) = (
            Set(shardCIDs(ofUpload: layout.upload)), Set(shardCIDs(ofUpload: old.upload))
        )
        return released.isSubset(of: kept) ? [] : Array(kept.subtracting(released))
    }
}

extension RootRecord {
    /// Adds the layout of another upload and retains all others that have different shards.
    ///
    /// - Parameters:
    ///   - keepsEqualShards: Layouts with the same shards stay too, because they list more blocks.
    ///   - existing: One of those, which takes the place of the new layout.
    mutating func addLayout(
        of added: RootRecord, asCurrent: Bool, keepsEqualShards: Bool = false,
        coveredBy existing: ShardLayout? = nil
    ) {
        var new = added.layout
        var layouts = self.layouts
        if !new.hasOnlyReachableBlocks, added.owner != owner { new.chargedToken = added.owner }
        for index in layouts.indices
        where !keepsEqualShards && layouts[index].hasSameBlocks(as: new) {
            // A layout that reuses shards does not prove that they hold no extra CAR blocks.
            let old = layouts[index]
            new.hasOnlyReachableBlocks =
                old.isExact || new.isExact
                || old.hasOnlyReachableBlocks && new.hasOnlyReachableBlocks
            if old.liveByteCount == nil { new.liveByteCount = nil }
            layouts[index].hasOnlyReachableBlocks = new.hasOnlyReachableBlocks
            new.chargedToken = layouts[index].chargedToken
        }
        let isReplaced = { (layout: ShardLayout) in
            keepsEqualShards ? layout == existing : layout.clusterDAG == added.clusterDAG
        }
        let merged = ([new] + layouts.filter(isReplaced)).compactMap(\.claims)
        new = existing ?? new
        new.claims?.keepers = merged.flatMap(\.keepers)
        new.claims?.users = merged.flatMap(\.users)
        layouts.removeAll(where: isReplaced)
        if asCurrent {
            options.shardLimitByteCount = added.options.shardLimitByteCount
            contentByteCount = added.contentByteCount
            fileCount = added.fileCount ?? fileCount
        }
        layouts.insert(new, at: asCurrent || new.clusterDAG == clusterDAG ? 0 : layouts.count)
        layout = layouts.removeFirst()
        retained = layouts
        if upload == added.upload { options.coordinator = added.options.coordinator }
    }
}
