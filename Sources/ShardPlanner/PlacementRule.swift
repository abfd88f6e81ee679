import Multiformats

/// Decides where the replicas, or the fragments, of one stored shard belong (RFC 0049).
///
/// Each demand is served by its *core*: the files on its allowed peers that have the lowest
/// `PlacementCost`, up to its target. A file is added only to fill or improve a core, and dropped only
/// if no core gets worse, so repair always converges. Only a rebalance may crowd a core, and only if
/// that survives as many failures, so repair has no reason to reverse it.
package struct PlacementRule: Sendable {
    package struct File: Equatable, Sendable {
        package let site: Site
        /// Distinguishes the fragments of a shard; 0 for every replica.
        package let number: Int
        /// A rebalance has stored another copy in order to free this disk.
        package let isReplaced: Bool

        package init(_ site: Site, number: Int, isReplaced: Bool = false) {
            self.isReplaced = isReplaced
            self.site = site
            self.number = number
        }
    }

    /// A file to add although the shard has enough of them.
    package struct Improvement: Equatable, Sendable {
        package let number: Int
        /// Equally good.
        package let targets: [PeerID]
        /// Whether it fills a demand's allocations, rather than spreading the files.
        package let isForAllocations: Bool
    }

    /// The fewest hosts and zones whose loss makes the shard unreadable.
    package struct Strength: Comparable, Sendable {
        package let hosts: Int
        package let zones: Int

        package static func < (left: Strength, right: Strength) -> Bool {
            (left.hosts, left.zones) < (right.hosts, right.zones)
        }

        /// Whether neither number is lower.
        package func covers(_ other: Strength) -> Bool {
            hosts >= other.hosts && zones >= other.zones
        }
    }

    package private(set) var files: [File]
    let scheme: ErasureScheme?
    let members: Topology
    private let demands: [PlacementDemand]
    private let ranking: Ranking
    private let exchangesFragments: Bool
    private let listedTolerance: Tolerance?

    /// - Parameters:
    ///   - files: The intact files that count.
    ///   - scheme: `nil` for replicas.
    ///   - exchangesFragments: Whether cores use `FragmentExchange`, which cluster version 8 adds.
    ///   - listedTolerance: That of the whole shard, if it has other intact files than these.
    package init(
        files: [File], scheme: ErasureScheme?, demands: [PlacementDemand], members: Topology,
        ranking: Ranking, exchangesFragments: Bool = true, listedTolerance: Tolerance? = nil
    ) {
        self.files = files.sorted { $0.site.peer < $1.site.peer }
        self.scheme = scheme
        self.demands = demands
        self.members = members
        self.ranking = ranking
        self.exchangesFragments = exchangesFragments
        self.listedTolerance = listedTolerance
    }

    package func adding(_ file: File) -> PlacementRule {
        var rule = self
        rule.files = (files + [file]).sorted { $0.site.peer < $1.site.peer }
        return rule
    }

    var isOnePerHost: Bool { scheme != nil && members.failureDomain == .host }

    // MARK: - Adding

    /// The equally good peers for a missing replica or fragment.
    package func targets(for number: Int, among eligible: [Site]) -> [PeerID] {
        for demand in demands {
            guard isMissing(number, for: demand) else { continue }
            let core = core(of: files, for: demand, toward: goal(for: demand))
            let best = bestTargets(eligible.filter { demand.allows($0) }, completing: core)
            if !best.isEmpty { return best.map(\.peer) }
        }
        return leastCrowded(eligible.filter { isAllowed($0) }, among: files).map(\.peer)
    }

    /// The holders that may stand in for a server that is down.
    ///
    /// A host that has its share of the files gets another only until the shard survives the loss
    /// of one more disk. Further copies would add no tolerance of hosts, would need the space of a
    /// whole server, and would have to move back.
    ///
    /// - Parameter fileCount: The replicas or fragments that the shard should have.
    package func substitutes(among eligible: [Site], fileCount: Int) -> [Site] {
        let stored = scheme.map { $0.strength(fragments: Set(files.map(\.number)).count) }
        guard members.failureDomain == .disk, stored ?? files.count >= 2 else { return eligible }
        let hostCount = Set(members.sites.filter(isAllowed).map(\.machine)).count
        let share = (fileCount - 1) / max(1, hostCount) + 1
        return eligible.filter { site in files.count { $0.site.machine == site.machine } < share }
    }

    /// The next step that corrects a misplaced shard.
    ///
    /// - Parameter eligible: The peers that can store a file with this number now.
    package func improvement(among eligible: (Int) -> [Site]) -> Improvement? {
        for demand in demands {
            let goal = goal(for: demand)
            let core = core(of: files, for: demand, toward: goal)
            func allowed(_ number: Int) -> [Site] {
                eligible(number).filter { demand.allows($0) }
            }
            for file in files where isMissing(file.number, for: demand) {
                let best = bestTargets(allowed(file.number), completing: core).map(\.peer)
                if best.isEmpty { continue }
                return Improvement(number: file.number, targets: best, isForAllocations: true)
            }
            guard canBeStronger(core, for: demand, toward: goal),
                let move = move(in: core, toward: goal, to: allowed)
            else { continue }
            let added = File(move.targets[0], number: core[move.index].number)
            let next = self.core(of: files + [added], for: demand, toward: goal)
            guard PlacementCost(of: next, toward: goal) < PlacementCost(of: core, toward: goal)
            else { continue }
            return Improvement(
                number: added.number, targets: move.targets.map(\.peer), isForAllocations: false)
        }
        return nil
    }

    // MARK: - Dropping

    /// Whether some demand has fewer files with this number than its peers could hold.
    package func lacksFile(_ number: Int) -> Bool {
        demands.contains { isMissing(number, for: $0) }
    }

    /// The holders of a replica or fragment that no demand needs. Only one may be dropped at a time.
    package func surplusHolders(of number: Int) -> [PeerID] {
        var candidates = files.filter { $0.number == number }
        for demand in demands {
            let goal = goal(for: demand)
            let core = core(of: files, for: demand, toward: goal)
            candidates.removeAll { isNeeded($0, by: demand, with: core, toward: goal) }
        }
        return candidates.map(\.site.peer)
    }

    /// The surplus file to drop first: one outside all allocations, then one that is replaced, then
    /// one that was not verified recently, then the most crowded, and of these the fullest peer's.
    package func leastNeeded(
        of holders: [PeerID], recent: [PeerID], fill: (PeerID) -> Double
    ) -> PeerID? {
        func rank(_ site: Site) -> (Int, Int, Int, Crowding, Double) {
            (
                isAllowed(site) ? 0 : 1, files.count { $0.site == site && $0.isReplaced },
                recent.contains(site.peer) ? 0 : 1,
                Crowding(at: site, among: files.map(\.site)), fill(site.peer)
            )
        }
        return files.map(\.site).filter { holders.contains($0.peer) }.max { rank($0) < rank($1) }?
            .peer
    }

    // MARK: - Health

    /// Whether files lie outside the allocations, or could survive more failures on other members.
    package func isMisplaced(for demand: PlacementDemand) -> Bool {
        if files.contains(where: { !isAllowed($0.site) && members.sites.contains($0.site) }) {
            return true
        }
        let goal = goal(for: demand)
        let core = core(of: files, for: demand, toward: goal)
        let required =
            scheme == nil
            ? min(demand.minimum, files.count, quota(of: demand), memberCount(for: demand))
            : Set(files.map(\.number)).count
        return core.count < required || canBeStronger(core, for: demand, toward: goal)
    }

    package var strength: Strength {
        let anywhere = PlacementDemand(.replicas(min: 1, max: .max))
        let hasChoice = scheme != nil && coreCount(for: anywhere) < files.count
        let goal = hasChoice ? goal(for: anywhere) : nil
        return strength(of: core(of: files, for: anywhere, toward: goal))
    }

    // MARK: - Cores

    private func quota(of demand: PlacementDemand) -> Int {
        scheme == nil ? demand.target(among: members.sites) : 1
    }

    private func memberCount(for demand: PlacementDemand) -> Int {
        demand.allowed.isEmpty ? members.sites.count : members.sites.count(where: demand.allows)
    }

    private func coreCount(for demand: PlacementDemand) -> Int {
        let allowed = files.filter { demand.allows($0.site) }
        return scheme == nil
            ? min(allowed.count, quota(of: demand)) : Set(allowed.map(\.number)).count
    }

    /// `nil` if crowding alone decides. It also does if the labels allow no valid placement.
    private func goal(for demand: PlacementDemand) -> ToleranceGoal? {
        guard ranking == .tolerance, members.isNested else { return nil }
        let count = coreCount(for: demand)
        let placements = PlacementSearch(
            scheme, fileCount: count, on: members.restricted(to: demand))
        guard placements.fileCount == count, count >= placements.dataCount else { return nil }
        // Only fragments in several zones have a choice between hosts and zones.
        let current =
            scheme != nil && members.hasZones
            ? listedTolerance ?? Tolerance(of: [StoredForm(scheme: scheme, files: files)])
            : .unlimited
        return ToleranceGoal(scheme, among: placements, keeping: current)
    }

    private func isAllowed(_ site: Site) -> Bool { demands.contains { $0.allows(site) } }

    private func core(of files: [File], for demand: PlacementDemand, toward goal: ToleranceGoal?)
        -> [File]
    {
        var core = files.filter { demand.allows($0.site) }
        core.sort { $0.site.peer < $1.site.peer }
        let (allowed, quota) = (core, quota(of: demand))
        while core.count > quota {
            let sites = core.map(\.site)
            let excess = core.indices.filter { index in
                core.count { $0.number == core[index].number } > quota
            }
            let worst = excess.max {
                Crowding(at: sites[$0], among: sites) < Crowding(at: sites[$1], among: sites)
            }
            guard let worst else { break }
            core.remove(at: worst)
        }
        // Removing the most crowded file is exact for replicas. It also finds the lowest crowding if
        // only one fragment is duplicated.
        guard exchangesFragments, scheme != nil, allowed.count > core.count + (goal == nil ? 1 : 0)
        else { return core }
        return FragmentExchange(files: allowed, goal: goal).cheapest(from: core)
    }

    private func isMissing(_ number: Int, for demand: PlacementDemand) -> Bool {
        files.count { $0.number == number && demand.allows($0.site) }
            < min(quota(of: demand), memberCount(for: demand))
    }

    /// - Parameter with: The demand's core while the file exists.
    private func isNeeded(
        _ file: File, by demand: PlacementDemand, with: [File], toward goal: ToleranceGoal?
    ) -> Bool {
        guard demand.allows(file.site), goal == nil || with.contains(file) else { return false }
        let without = core(of: files.filter { $0 != file }, for: demand, toward: goal)
        guard without.count >= with.count else { return true }
        guard PlacementCost(of: without, toward: goal) > PlacementCost(of: with, toward: goal)
        else { return false }
        guard file.isReplaced else { return true }
        let tolerances = [without, with].map { Tolerance(of: $0.map(\.site), scheme: scheme) }
        return !tolerances[0].covers(tolerances[1])
            || canBeStronger(without, for: demand, toward: goal)
    }

    // MARK: - Spread

    /// The least crowded of the candidates with which a core can become as strong as possible.
    private func bestTargets(_ candidates: [Site], completing core: [File]) -> [Site] {
        // The least crowded places are the strongest, unless fragments share hosts in several zones.
        guard ranking == .tolerance, let scheme, !isOnePerHost, members.hasZones else {
            return leastCrowded(candidates, among: core)
        }
        let kept = core.map(\.site)
        let hosts = PlacementSearch(
            scheme, fileCount: scheme.fragmentCount, on: Topology(kept + candidates, in: .disk),
            keeping: kept
        ).nextHosts
        let strongest = candidates.filter { hosts.contains($0.machine) }
        return leastCrowded(strongest.isEmpty ? candidates : strongest, among: core)
    }

    func leastCrowded(_ candidates: [Site], among files: [File]) -> [Site] {
        let sites = files.map(\.site)
        let crowding = candidates.map { Crowding(at: $0, among: sites) }
        let least = crowding.min()
        return zip(candidates, crowding).filter { $0.1 == least }.map(\.0)
    }

    func strength(of core: [File]) -> Strength {
        let sites = core.map(\.site)
        func count<Domain: Hashable>(_ domain: (Site) -> Domain) -> Int {
            Tolerance.fatalLossCount(among: Tolerance.fileCounts(of: sites, by: domain), of: scheme)
        }
        return Strength(hosts: count(\.machine), zones: count(\.zone))
    }
}
