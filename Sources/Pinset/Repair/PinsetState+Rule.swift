import Multiformats
import ShardPlanner

/// Applies `PlacementRule` to the shards of the state.
extension PinsetState {
    /// The rule for the replicas of a shard, or for the coding to which a fragment belongs.
    ///
    /// - Parameters:
    ///   - source: The holder that a planned move is to free.
    ///   - counts: Selects the peers whose intact files count.
    func rule(
        for file: ShardRecord, replacing source: PeerID? = nil,
        counting counts: (PeerRecord) -> Bool
    ) -> PlacementRule {
        let shard = shard(of: file)
        let coding = file.fragmentOf.flatMap { shard.coding($0.code) }
        return rule(for: shard, coding: coding, replacing: source, counting: counts)
    }

    /// The rules for each form in which a shard is stored: its replicas, then its codings.
    func rules(for shard: ShardRecord, offline: Set<PeerID>) -> [PlacementRule] {
        let forms: [ShardCoding?] = [nil] + shard.codings
        return forms.map { rule(for: shard, coding: $0) { !offline.contains($0.peer) } }
    }

    /// The equally good holders for a missing file: by strength, then shares, and then crowding.
    func targets(for file: ShardRecord, under rule: PlacementRule, among eligible: [Site])
        -> [PeerID]
    {
        let (demands, scheme) = (demands(on: file), file.fragmentOf?.scheme)
        // Shares describe one file for each fragment or replica, on one set of allowed holders.
        guard rules.placesByShares, demands.count == 1, !file.redundancy.isEverywhere,
            rule.files.allSatisfy({ demands[0].allows($0.site) }),
            scheme == nil || Set(rule.files.map(\.number)).count == rule.files.count
        else { return rule.targets(for: file.fileNumber, among: eligible) }
        let form = ShardForm(
            scheme: scheme, fileCount: scheme?.fragmentCount ?? file.redundancy.targetStrength,
            fileByteCount: file.description.fileByteCount, in: failureDomain)
        let preferred = Shares.targets(
            for: form, storedOn: rule.files.compactMap { peers[$0.site.peer]?.capacity },
            among: eligible.filter(demands[0].allows).compactMap { peers[$0.peer]?.capacity },
            by: ranking)
        return rule.targets(
            for: file.fileNumber, among: eligible.filter { preferred?.contains($0.peer) ?? true })
    }

    /// What the users of a shard, or of a fragment's shard, require. Empty if none needs repair.
    func demands(on file: ShardRecord) -> [PlacementDemand] {
        let shard = file.fragmentOf.flatMap { shards[$0.shard] } ?? file
        return placements.placement(of: shard)?.demands ?? collectDemands(of: shard.uses)
    }

    /// Takes time for each use, and a shard has one in every version that shares it.
    func collectDemands(of uses: [ShardUse]) -> [PlacementDemand] {
        var demands: [PlacementDemand] = []
        for use in uses {
            guard let manifest = manifests[use.upload], manifest.owner.wantsRepair else { continue }
            for policy in manifest.policies { PlacementDemand(policy).merge(into: &demands) }
        }
        return demands
    }

    /// The union of the users' allocations with their disks; `nil` if one of them allows all peers.
    func peersAllowed(for file: ShardRecord) -> Set<PeerID>? {
        demands(on: file).allowedPeers.map(withDisks)
    }

    /// Whether no form of a shard that has `minimum` strength is placed as well as a demand allows.
    func isMisplaced(
        _ shard: ShardRecord, for demand: PlacementDemand, minimum: Int = 1, offline: Set<PeerID>
    ) -> Bool {
        guard shard.fragmentOf == nil else { return false }
        if let group = shard.group.flatMap({ placements[$0] }),
            offline.isEmpty || offline.isDisjoint(with: group.placement.holders)
        {
            if case .regular = group.standing { return false }
            // The index has judged the group for its own demands, among all holders.
            if case .crowded(let protection) = group.standing, protection.holders >= minimum,
                group.placement.demands == [demand], spread.sites.count == placements.sites.count
            {
                return true
            }
        }
        let replicas = shard.copies.count { $0.isGood && !offline.contains($0.peer) }
        let strengths = [replicas] + shard.codings.map { strength(ofCoding: $0, offline: offline) }
        let usable = zip(rules(for: shard, offline: offline), strengths).filter { $1 >= minimum }
        return !usable.isEmpty && usable.allSatisfy { $0.0.isMisplaced(for: demand) }
    }

    private func rule(
        for shard: ShardRecord, coding: ShardCoding?, replacing source: PeerID? = nil,
        counting counts: (PeerRecord) -> Bool
    ) -> PlacementRule {
        var files: [PlacementRule.File] = []
        var hasOtherFiles = shard.isConverting
        for record in coding.map(fragments) ?? [shard] {
            for copy in record.copies where copy.isGood {
                guard let holder = peers[copy.peer], counts(holder) else {
                    hasOtherFiles = true
                    continue
                }
                let isReplaced =
                    rules.placesByShares && copy.peer == source ?? record.replacedHolder
                files.append(
                    PlacementRule.File(
                        holder.site, number: record.fileNumber, isReplaced: isReplaced))
            }
        }
        // Only fragments in several zones have a choice of goals.
        let needsListed = hasOtherFiles && coding != nil && spread.topology.hasZones
        return PlacementRule(
            files: files, scheme: coding?.scheme, demands: demands(on: shard),
            members: spread.topology, ranking: ranking, exchangesFragments: rules.placesByShares,
            listedTolerance: needsListed ? ListedFiles(of: shard, in: self).tolerance(.listed) : nil
        )
    }
}

extension ShardRecord {
    /// See `PlacementRule.File`.
    var fileNumber: Int { fragmentOf?.number ?? 0 }

    /// The holders that verified their files on receipt most recently, if there are too many files.
    var recentHolders: [PeerID] { copies.count > redundancy.targetStrength ? decision.chosen : [] }

    /// The holder that a rebalance is to free, while there are too many files.
    var replacedHolder: PeerID? {
        guard copies.count > redundancy.targetStrength, let cause = decision.cause else {
            return nil
        }
        return cause.kind == .rebalance ? cause.source : nil
    }
}

extension [PlacementDemand] {
    /// `nil` if one of the demands allows all peers.
    var allowedPeers: Set<PeerID>? {
        contains { $0.allowed.isEmpty } ? nil : Set(flatMap(\.allowed))
    }
}
