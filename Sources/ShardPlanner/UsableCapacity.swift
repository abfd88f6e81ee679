import Multiformats

/// The content that still fits with one redundancy, as the allocator would place it (RFC 0047).
///
/// Every figure for what fits comes from here. It is an estimate, and no replicated rule uses it.
package struct UsableCapacity: Equatable, Sendable {
    package struct Tier: Equatable, Sendable {
        package let tolerance: Tolerance
        /// In addition to that of the tiers before.
        package var byteCount: Int
    }

    /// What is to be stored.
    package struct Demand: Sendable {
        let policy: AllocationPolicy
        let shardByteCount: Int
        let failureDomain: FailureDomain
        let ranking: Ranking

        package init(
            _ policy: AllocationPolicy, shardByteCount: Int, in failureDomain: FailureDomain,
            by ranking: Ranking
        ) {
            self.ranking = ranking
            self.policy = policy
            self.shardByteCount = shardByteCount
            self.failureDomain = failureDomain
        }
    }

    /// What framing and indexes leave for the content, with blocks of the usual size.
    private static let contentShare = 0.998

    /// In the order in which they fill. The first has the best protection that the available disks
    /// allow, even if nothing fits with it. Empty if they are too few for the redundancy.
    package private(set) var tiers: [Tier] = []
    /// The disks that are full when the first tier ends, if others then have much space left.
    package private(set) var limitingDisks: [PeerID] = []
    /// The shard size that the figures assume. On small disks it is below that of the demand.
    package private(set) var shardByteCount = 0
    /// The disks after everything has been stored.
    package private(set) var filledDisks: [PeerCapacity]

    /// - Parameters:
    ///   - disks: Their capacities exclude the reserve, and their reservations count as used.
    ///   - byteLimit: Stops after this much content.
    package init(for demand: Demand, on disks: [PeerCapacity], upTo byteLimit: Int = .max) {
        filledDisks = disks
        let available = demand.available(among: disks)
        guard let (form, best) = demand.bestForm(on: disks, available) else { return }
        tiers = [Tier(tolerance: best, byteCount: 0)]
        shardByteCount = form.fileByteCount * (form.scheme?.dataCount ?? 1)
        let shardContent = Double(shardByteCount) * Self.contentShare
        var afterFirstTier = disks
        var remaining = Double(min(byteLimit, 1 << 62))
        while remaining >= 1, let step = nextStep(form, available, by: demand.ranking) {
            if demand.policy.isEverywhere, !step.tolerance.covers(best) { break }
            let shardCount = min(step.shardCount, remaining / shardContent)
            for (disk, share) in step.diskShares.enumerated() {
                let byteCount = Int(min(share * shardCount * Double(form.fileByteCount), 0x1p62))
                filledDisks[disk].usedByteCount += min(byteCount, filledDisks[disk].freeByteCount)
            }
            remaining -= shardCount * shardContent
            add(Int(shardCount * shardContent), with: step.tolerance)
            if tiers.count == 1 { afterFirstTier = filledDisks }
        }
        limitingDisks = Self.limits(among: available.map { afterFirstTier[$0] }, form)
    }

    /// What fits with the best protection.
    package var protectedByteCount: Int { tiers.first?.byteCount ?? 0 }

    private mutating func add(_ byteCount: Int, with tolerance: Tolerance) {
        let last = tiers[tiers.count - 1].tolerance
        if !tolerance.covers(last) {
            tiers.append(Tier(tolerance: tolerance.limited(to: last), byteCount: 0))
        }
        tiers[tiers.count - 1].byteCount += byteCount
    }

    /// The next shards that have one tolerance; `nil` if none fits.
    private func nextStep(_ form: ShardForm, _ available: [Int], by ranking: Ranking)
        -> (tolerance: Tolerance, shardCount: Double, diskShares: [Double])?
    {
        let tree = DomainTree(filledDisks)
        let freeShares = filledDisks.map {
            Double($0.freeByteCount) / Double(max(1, $0.capacityByteCount))
        }
        let candidates = available.filter { filledDisks[$0].freeByteCount >= form.fileByteCount }
            .sorted { freeShares[$0] > freeShares[$1] }
        let spread = tree.spread(form, over: candidates, by: ranking)
        guard spread.count == form.fileCount else { return nil }
        if let shares = Shares(form, asStrongAs: spread, among: candidates, in: tree) {
            return (shares.tolerance, Double(shares.shardCount), shares.diskShares)
        }
        // No limits describe this tolerance, so the estimate follows the allocator in large steps.
        let byteCounts = spread.map {
            min(filledDisks[$0].freeByteCount, filledDisks[$0].capacityByteCount / 32)
        }
        let shardCount = max(1, (byteCounts.min() ?? 0) / form.fileByteCount)
        return (
            tree.tolerance(of: spread, scheme: form.scheme), Double(shardCount),
            tree.counts(of: spread).prefix(filledDisks.count).map(Double.init)
        )
    }

    private static func limits(among disks: [PeerCapacity], _ form: ShardForm) -> [PeerID] {
        let isFull = { (disk: PeerCapacity) in
            disk.freeByteCount < max(2 * form.fileByteCount, disk.capacityByteCount / 50)
        }
        let capacity = disks.reduce(0.0) { $0 + Double($1.capacityByteCount) }
        let unused = disks.filter { !isFull($0) }.reduce(0.0) { $0 + Double($1.freeByteCount) }
        return unused > capacity / 20 ? disks.filter(isFull).map(\.peer) : []
    }
}

extension UsableCapacity.Demand {
    /// What a shard would survive if none of the available disks were full.
    package func bestTolerance(on disks: [PeerCapacity]) -> Tolerance? {
        bestForm(on: disks, available(among: disks))?.tolerance
    }

    /// The tolerance whose loss of a host or zone makes a placement weaker. For an automatic
    /// redundancy, it does not rely on the small disks and servers that the choice ignores.
    package func expectedTolerance(on disks: [PeerCapacity]) -> Tolerance? {
        guard policy.redundancy.isAutomatic else { return bestTolerance(on: disks) }
        let holders = disks.filter {
            $0.state != .draining && $0.site.isAllowed(by: policy.userAllocations)
        }.map { AutomaticChoice.Holder(site: $0.site, capacityByteCount: $0.capacityByteCount) }
        let counted = Set(AutomaticChoice(among: holders, in: failureDomain).counted.sites)
        return bestTolerance(on: disks.filter { counted.contains($0.site) })
    }

    /// What a shard would survive instead of `bestTolerance` if it had to survive a zone; `nil` unless
    /// that is possible only at the cost of a host.
    package func zoneAlternative(on disks: [PeerCapacity]) -> Tolerance? {
        let members = Topology(available(among: disks).map { disks[$0].site }, in: failureDomain)
        let placements = members.placements(of: policy.erasure, for: PlacementDemand(policy))
        return placements.best.zones == 0 ? placements.bestSurvivingZone : nil
    }

    /// The limits that give the best tolerance, in words; `nil` if the disks are too few.
    package func rule(on disks: [PeerCapacity]) -> String? {
        let available = available(among: disks)
        guard let (form, best) = bestForm(on: disks, available) else { return nil }
        guard form.fileCount > 1 else {
            return "one replica on the least full disk, which survives no failure"
        }
        let sites = DomainTree(disks).spread(form, over: available, by: ranking).map {
            disks[$0].site
        }
        let files = "the \(form.fileCount) \(form.scheme == nil ? "replicas" : "fragments")"
        func clause<Domain: Hashable>(_ failures: Int, _ noun: String, _ domain: (Site) -> Domain)
            -> String?
        {
            guard failures > 0 else { return nil }
            let most = Dictionary(grouping: sites, by: domain).values.map(\.count).max() ?? 1
            return
                "at most \(max(most, best.disks / failures)) of \(files) \(noun == "zone" ? "in" : "on") a \(noun), so that "
                + "\(failures) \(noun)\(failures == 1 ? "" : "s") may fail"
        }
        let inner =
            clause(best.hosts, "server") { $0.machine } ?? clause(best.disks, "disk") { $0.peer }
        return [clause(best.zones, "zone") { $0.zone }, inner].compactMap(\.self).joined(
            separator: "; ")
    }

    fileprivate func available(among disks: [PeerCapacity]) -> [Int] {
        disks.indices.filter {
            disks[$0].state == .up && disks[$0].site.isAllowed(by: policy.userAllocations)
        }
    }

    fileprivate func bestForm(on disks: [PeerCapacity], _ available: [Int]) -> (
        form: ShardForm, tolerance: Tolerance
    )? {
        let (scheme, redundancy) = (policy.erasure, policy.redundancy)
        let peerCount = max(1, Set(available.map { disks[$0].owner }).count)
        // A cluster that is small for the shard size gets smaller uploads.
        let largest = available.map { disks[$0].capacityByteCount }.max() ?? 0
        let byteCount = min(shardByteCount / (scheme?.dataCount ?? 1), largest / 50)
        func form(_ count: Int) -> ShardForm {
            ShardForm(
                scheme: scheme, fileCount: count, fileByteCount: max(byteCount, largest >> 32),
                in: failureDomain)
        }
        let tree = DomainTree(disks)
        let spread = tree.spread(
            form(policy.isEverywhere ? peerCount : redundancy.targetFileCount), over: available,
            by: ranking)
        guard spread.count >= redundancy.requiredFileCount(allocated: peerCount) else { return nil }
        return (form(spread.count), tree.tolerance(of: spread, scheme: scheme))
    }
}
