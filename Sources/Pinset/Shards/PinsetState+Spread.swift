import Multiformats
import ShardPlanner

/// From cluster version 4, sharing or converting a shard never lowers the host and zone failures
/// that one of its users survives (RFC 0030).
extension PinsetState {
    /// Removes data fragments from the strictest code of some policies until it suits all of them.
    func narrowing(_ strictest: Redundancy, for policies: [AllocationPolicy]) -> Redundancy {
        guard rules.keepsSpread, let count = strictest.scheme?.dataCount else { return strictest }
        // More data fragments with no more parity are never stronger.
        return Set(policies.filter { $0.erasure?.dataCount ?? 1 < count }).reduce(strictest) {
            spread.restricted(to: $1.userAllocations).narrowing($0, toReach: $1.redundancy)
        }
    }

    /// Must follow every change to the holders, their labels or their drains.
    mutating func updateSpread() {
        let sites = holders.filter { !$0.isDraining }.map(\.site)
        let countsPeers = rules.spreadsOverServers
        guard
            sites != spread.sites || failureDomain != spread.failureDomain
                || countsPeers != spread.countsPeers || ranking != spread.ranking
        else { return }
        spread = Spread(
            sites: sites, failureDomain: failureDomain, countsPeers: countsPeers, ranking: ranking)
        updateSharedShards()
    }

    /// Chooses the form of the shards whose users have different codes.
    mutating func updateSharedShards() {
        guard rules.keepsSpread else { return }
        if !ungrouped.isEmpty { regroup() }
        let shared = placements.groups { $0.kind == .data }.filter { group in
            let policies = group.uses.keys.lazy.flatMap { [manifests] in
                manifests[$0]?.policies ?? []
            }
            return Set(policies.map(\.erasure)).count > 1
                || rules.spreadsOverServers && Set(policies.map(\.isEverywhere)).count > 1
        }
        for cid in shared.flatMap(cids(in:)).sorted() {
            updateRedundancy(of: cid)
            placedShards.packIfLarge()
        }
    }

    /// Whether a converting shard must keep its previous form until repair has spread the new one,
    /// which was written while a host was down or full.
    func awaitsSpread(_ shard: ShardRecord) -> Bool {
        if awaitsSpreadInVersion4(shard) { return true }
        let required = requiredForm(of: shard)
        return !keepsProtection(shard) { !required.includes($0.code) }
    }

    /// The condition that the state enforces before it has the guard.
    func awaitsSpreadInVersion4(_ shard: ShardRecord) -> Bool {
        guard rules.keepsSpread, !rules.enforcesGuard else { return false }
        let forms = Array(zip([nil] + shard.codings.map(\.scheme), rules(for: shard, offline: [])))
        guard let new = forms.first(where: { $0.0 == shard.redundancy.scheme })?.1 else {
            return false
        }
        return forms.contains { !new.strength.covers($0.1.strength) }
            && demands(on: shard).contains { new.isMisplaced(for: $0) }
    }

    /// Whether a root's current layout survives as many host and zone failures as another of its
    /// layouts, or else as many as its claims ask for.
    func isSpread(_ pin: RootRecord, asWellAs other: ShardLayout) -> Bool {
        if rules.enforcesGuard { return keepsProtection(of: pin, without: other) }
        guard rules.keepsSpread else { return true }
        func least(_ layout: ShardLayout) -> (hosts: Int, zones: Int) {
            samples(ofUpload: layout.upload).map { domainStrength(of: $0.shard, offline: []) }
                .reduce((.max, .max)) { (min($0.0, $1.hosts), min($0.1, $1.zones)) }
        }
        let (kept, released) = (least(pin.layout), least(other))
        return ([pin.options.policy] + pin.claimPolicies).allSatisfy {
            let wanted = spread.restricted(to: $0.userAllocations).strength(of: $0.redundancy)
            return kept.hosts >= min(released.hosts, wanted.hosts)
                && kept.zones >= min(released.zones, wanted.zones)
        }
    }
}
