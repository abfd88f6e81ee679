import Multiformats
import ShardPlanner

/// What owners have stored, for their quotas. No command depends on it.
extension PinsetState {
    /// The cost of one entry in a layout's list of shards.
    private static let shardReferenceByteCount = 64

    /// An owner's pins and open uploads. A shard that several of its pins share counts once.
    package func charge(ofOwner owner: String, besides excluded: UploadID? = nil) -> Charge {
        var total = Charge(overheadByteCount: pinOverheads.byOwner[owner] ?? 0)
        total.overheadByteCount.addClamping(catalog.metadataByteCounts[owner] ?? 0)
        if let pinned = placements.totals.charged[owner] { total = total + Charge(pinned) }
        for upload in clientUploads(where: { $0.owner == owner }) where upload.id != excluded {
            total = total + charge(ofUpload: upload.id) + charge(ofReservationsOf: upload)
        }
        return total
    }

    /// The shards that only an owner's removed pins keep. If several owners have removed a root, it
    /// counts for the one with the newest claim.
    package func removedCharge(ofOwner owner: String) -> Charge {
        placements.totals.removed[owner].map { Charge($0) } ?? Charge()
    }

    /// The IDs of the owners that have pins, drafts or removed data.
    package var ownersWithData: Set<String> {
        Set(placements.totals.charged.keys).union(placements.totals.removed.keys)
    }

    /// What an open upload adds to its owner's pins: its record, sealed shards and index.
    package func charge(ofUpload id: UploadID) -> Charge {
        guard let options = uploads[id]?.options, let owner = options.owner else { return Charge() }
        let own = Charge(recordOf: options) + Charge(overheadByteCount: overhead(ofLayout: id))
        // An additional root of a CAR has only shards of the open upload that is its base.
        if let base = options.base, openUploads.contains(base) { return own }
        let hasOnlyOwnShards = uploads[id]?.lease.map { $0.firstReusedNumber == nil } == true
        guard manifests[id]?.entries.count ?? 0 > placements.groupCount,
            hasOnlyOwnShards || !options.sources.contains(where: openUploads.contains)
        else {
            return own + charge(ofShards: shardCIDs(ofUpload: id), addedWith: options)
        }
        return placements.groups { !$0.chargedTokens.contains(owner) }.compactMap { $0.uses[id] }
            .reduce(own) { $0 + Charge($1) }
    }

    /// What these shards add to the charge of an upload. Those of its open sources count with them.
    package func charge(ofShards cids: [CID], addedWith options: UploadOptions) -> Charge {
        guard let owner = options.owner else { return Charge() }
        let open = options.sources.filter {
            openUploads.contains($0) && uploads[$0]?.options.owner == owner
        }
        let counted = Set(open.flatMap(shardCIDs(ofUpload:)))
        return charge(ofShards: cids.filter { !counted.contains($0) }, for: owner)
    }

    /// The owners whose quotas a shard counts against.
    package func chargedOwners(of shard: ShardRecord) -> Set<String> {
        (placements.placement(of: shard) ?? placement(of: shard)).chargedTokens
    }

    /// What a pin that uses these shards adds to an owner's pins.
    package func charge(ofShards cids: [CID], for owner: String) -> Charge {
        Set(cids).compactMap { shards[$0] }
            .filter { !chargedOwners(of: $0).contains(owner) }
            .reduce(Charge()) { $0 + Charge($1.description) }
    }

    /// What restoring removed claims adds, by owner.
    package func charges(ofRestoring claims: [Claim]) -> [String: Charge] {
        var charges: [String: Charge] = [:]
        for case (let owner?, let own) in Dictionary(grouping: claims, by: \.owner) {
            let ids = Set(own.map(\.id))
            let layouts = Set(own.map(\.root)).compactMap(storedRoot).flatMap {
                root -> [ShardLayout] in
                let users = root.retained.flatMap { $0.claims?.users ?? [] }
                return root.layouts.filter { layout in
                    guard let listed = layout.claims, !listed.owners.contains(owner) else {
                        return false
                    }
                    return !ids.isDisjoint(with: listed.keepers + listed.users)
                        || layout.upload == root.upload && ids.isDisjoint(with: users)
                }
            }
            charges[owner] = own.reduce(charge(of: layouts, for: owner)) {
                $0 + Charge(recordOf: $1)
            }
        }
        return charges
    }

    /// What a claim on a root that is already pinned adds to the charge of its owner.
    package func charges(ofClaiming cid: CID, with options: UploadOptions) -> [String: Charge] {
        guard let owner = options.owner, let root = roots[cid],
            repeatedClaim(on: cid, by: options) == nil
        else { return [:] }
        let layouts = root.owners.contains(owner) ? [] : [root.layout]
        return [owner: charge(of: layouts, for: owner) + Charge(recordOf: options)]
    }

    /// What an update adds to the records of claims, by owner.
    package func charges(ofUpdating claims: [Claim], with change: PinChange) -> [String: Charge] {
        claims.reduce(into: [:]) { charges, claim in
            charges.merge(growth(of: claim.options, by: change), uniquingKeysWith: +)
        }
    }

    /// What a change adds to the policy and the live versions of a dataset, by owner.
    package func charges(ofChanging dataset: Dataset, with change: PinChange) -> [String: Charge] {
        var charges = charges(ofUpdating: versions(of: dataset.id), with: change)
        let metadata = dataset.policy.metadata
        // The state refuses metadata that cannot be merged.
        if let owner = dataset.owner,
            let merged = try? change.mergedMetadata(metadata, countsOwner: false),
            merged.byteCount > metadata.byteCount
        {
            charges[owner, default: Charge()].overheadByteCount +=
                merged.byteCount - metadata.byteCount
        }
        return charges
    }

    /// What an update adds to a pin's record, by owner. Empty for an update that the state refuses.
    package func charges(
        ofUpdating cid: CID, with change: PinChange, by caller: PinCaller
    ) -> [String: Charge] {
        guard var options = roots[cid]?.options else { return [:] }
        let own = claims(on: cid, updatedBy: caller)
        guard own.isEmpty else { return charges(ofUpdating: own, with: change) }
        (options.name, options.origins, options.metadata) = ("", [], PinMetadata())
        options.owner = caller.token
        return charges(ofClaiming: cid, with: options)
    }

    private func growth(of current: UploadOptions, by change: PinChange) -> [String: Charge] {
        guard let owner = current.owner, let options = try? change.applied(to: current, in: self)
        else { return [:] }
        let growth =
            Charge(recordOf: options).overheadByteCount
            - Charge(recordOf: current).overheadByteCount
        return [owner: Charge(overheadByteCount: max(0, growth))]
    }

    private func charge(of layouts: [ShardLayout], for owner: String) -> Charge {
        let cids = layouts.flatMap { shardCIDs(ofUpload: $0.upload) }
        return layouts.reduce(charge(ofShards: cids, for: owner)) {
            $0 + Charge(overheadByteCount: overhead(ofLayout: $1.upload))
        }
    }

    /// Must follow every change to a pinned root or to one of its indexes.
    mutating func updateOverheads(ofRoot cid: CID) {
        pinOverheads.set(roots[cid].map { overheads(of: $0) } ?? [], for: .root(cid))
    }

    /// Charges a layer once to each owner that has it only in stacks.
    mutating func updateOverheads(ofLayer id: UploadID) {
        let owners = manifests[id].map { $0.stacks.chargedOwners.subtracting($0.ownChargedOwners) }
        pinOverheads.set((owners ?? []).map { ($0, overhead(ofLayout: id)) }, for: .layer(id))
    }

    private func overheads(of root: RootRecord) -> [PinOverheads.Item] {
        let layouts: [PinOverheads.Item] = chargedLayouts(of: root).map {
            ($0, overhead(ofLayout: $1))
        }
        if let crowd = catalog.crowdedRoots[root.root] { return crowd.overheads + layouts }
        let records: [(owner: String?, charge: Charge)] =
            rules.hasClaims
            ? claims(on: root.root).filter(\.isLive).map { ($0.owner, Charge(recordOf: $0)) }
            : [(root.owner, Charge(recordOf: root.options))]
        return records.compactMap { item in item.owner.map { ($0, item.charge.overheadByteCount) } }
            + layouts
    }

    private func chargedLayouts(of root: RootRecord) -> [(owner: String, layout: UploadID)] {
        root.layouts.flatMap { layout -> [(owner: String, layout: UploadID)] in
            guard case .pin(_, let owners) = root.manifestOwner(of: layout, isPinned: true) else {
                return []
            }
            return owners.map { ($0, layout.upload) }
        }
    }

    /// The list of a layout's shards, and its index files.
    func overhead(ofLayout id: UploadID) -> Int {
        var byteCount = (manifests[id]?.entries.count ?? 0) * Self.shardReferenceByteCount
        for file in indexes[id].map({ shards(ofUpload: $0.upload) }) ?? [] {
            byteCount.addClamping(file.description.fileByteCount)
            byteCount.addClamping(Charge.itemByteCount)
        }
        return byteCount
    }

    /// Only the coordinator knows how much of a reservation is filled, so all of it counts.
    private func charge(ofReservationsOf upload: UploadRecord) -> Charge {
        var charge = Charge()
        for reservation in reservations(of: upload.id) where !reservation.peers.isEmpty {
            charge.overheadByteCount.addClamping(Charge.itemByteCount)
            for _ in 0..<(upload.options.policy.erasure?.dataCount ?? 1) {
                charge.overheadByteCount.addClamping(reservation.byteCount)
            }
        }
        return charge
    }
}

extension Charge {
    fileprivate init(_ tally: PlacementGroup.Tally) {
        self.init(
            shardCount: tally.count, payloadByteCount: tally.storedByteCount,
            fileByteCount: tally.fileByteCount)
    }

    fileprivate init(_ shard: ShardDescription) {
        self.init(
            shardCount: 1, payloadByteCount: shard.storedByteCount,
            fileByteCount: shard.fileByteCount)
    }
}
