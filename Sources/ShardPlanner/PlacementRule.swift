import Multiformats

/// Decides where the replicas, or the fragments, of one stored shard belong (RFC 0023).
///
/// Each demand is served by its *core*: the least crowded files on its allowed peers, up to its
/// target. A file is added only to fill or improve a core, and dropped only if no core gets worse,
/// so repair always converges. Only a rebalance may crowd a core, and only if that survives as many
/// failures, so repair has no reason to reverse it (RFC 0047).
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

    package let files: [File]
    private let scheme: ErasureScheme?
    private let demands: [PlacementDemand]
    private let members: [Site]
    private let failureDomain: FailureDomain
    private let exchangesFragments: Bool

    /// - Parameters:
    ///   - files: The intact files that count.
    ///   - scheme: `nil` for replicas.
    ///   - members: The peers that may hold files in the long run, even if down or full now.
    ///   - exchangesFragments: Whether cores use `FragmentExchange`, which cluster version 8 adds.
    package init(
        files: [File], scheme: ErasureScheme?, demands: [PlacementDemand], members: [Site],
        failureDomain: FailureDomain = .host, exchangesFragments: Bool = true
    ) {
        self.files = files.sorted { $0.site.peer < $1.site.peer }
        self.scheme = scheme
        self.demands = demands
        self.members = members
        self.failureDomain = failureDomain
        self.exchangesFragments = exchangesFragments
    }

    package func adding(_ file: File) -> PlacementRule {
        PlacementRule(
            files: files + [file], scheme: scheme, demands: demands, members: members,
            failureDomain: failureDomain, exchangesFragments: exchangesFragments)
    }

    // MARK: - Adding

    /// The equally good peers for a missing replica or fragment.
    package func targets(for number: Int, among eligible: [Site]) -> [PeerID] {
        for demand in demands {
            let core = core(of: files, for: demand)
            guard isMissing(number, from: core, for: demand) else { continue }
            let best = leastCrowded(eligible.filter { demand.allows($0) }, among: core)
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
        guard failureDomain == .disk, stored ?? files.count >= 2 else { return eligible }
        let hostCount = Set(members.filter(isAllowed).map(\.machine)).count
        let share = (fileCount - 1) / max(1, hostCount) + 1
        return eligible.filter { site in files.count { $0.site.machine == site.machine } < share }
    }

    /// The next step that corrects a misplaced shard.
    ///
    /// - Parameter eligible: The peers that can store a file with this number now.
    package func improvement(among eligible: (Int) -> [Site]) -> Improvement? {
        for demand in demands {
            let core = core(of: files, for: demand)
            func allowed(_ number: Int) -> [Site] {
                eligible(number).filter { demand.allows($0) }
            }
            for file in files where isMissing(file.number, from: core, for: demand) {
                let best = leastCrowded(allowed(file.number), among: core).map(\.peer)
                if best.isEmpty { continue }
                return Improvement(number: file.number, targets: best, isForAllocations: true)
            }
            guard canBeStronger(core, for: demand), let move = bestMove(in: core, to: allowed)
            else { continue }
            let number = core[move.index].number
            let best = move.targets.filter {
                cost(self.core(of: files + [File($0, number: number)], for: demand)) < cost(core)
            }
            if best.isEmpty { continue }
            return Improvement(number: number, targets: best.map(\.peer), isForAllocations: false)
        }
        return nil
    }

    // MARK: - Dropping

    /// Whether some demand has fewer files with this number than its peers could hold.
    package func lacksFile(_ number: Int) -> Bool {
        demands.contains { isMissing(number, from: core(of: files, for: $0), for: $0) }
    }

    /// The holders of a replica or fragment that no demand needs. Only one may be dropped at a time.
    package func surplusHolders(of number: Int) -> [PeerID] {
        let candidates = files.filter { file in
            file.number == number && demands.allSatisfy { !isNeeded(file, by: $0) }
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
        if files.contains(where: { !isAllowed($0.site) && members.contains($0.site) }) {
            return true
        }
        let core = core(of: files, for: demand)
        let required =
            scheme == nil
            ? min(
                demand.minimum, files.count, quota(of: demand), members.count(where: demand.allows))
            : Set(files.map(\.number)).count
        return core.count < required || canBeStronger(core, for: demand)
    }

    package var strength: Strength {
        let anywhere = PlacementDemand(.replicas(min: 1, max: .max))
        return strength(of: core(of: files, for: anywhere))
    }

    // MARK: - Cores

    private func quota(of demand: PlacementDemand) -> Int {
        scheme == nil ? demand.target(among: members) : 1
    }

    private func isAllowed(_ site: Site) -> Bool { demands.contains { $0.allows(site) } }

    private func core(of files: [File], for demand: PlacementDemand) -> [File] {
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
        // Removing the most crowded file is exact for replicas, and for one duplicate fragment.
        guard exchangesFragments, scheme != nil, allowed.count > core.count + 1 else { return core }
        return FragmentExchange(files: allowed).cheapest(from: core)
    }

    private func isMissing(_ number: Int, from core: [File], for demand: PlacementDemand) -> Bool {
        core.count { $0.number == number }
            < min(quota(of: demand), members.count { demand.allows($0) })
    }

    private func isNeeded(_ file: File, by demand: PlacementDemand) -> Bool {
        guard demand.allows(file.site) else { return false }
        let (with, without) = (
            core(of: files, for: demand), core(of: files.filter { $0 != file }, for: demand)
        )
        guard without.count >= with.count else { return true }
        guard cost(without) > cost(with) else { return false }
        guard file.isReplaced else { return true }
        let tolerances = [without, with].map { Tolerance(of: $0.map(\.site), scheme: scheme) }
        return !tolerances[0].covers(tolerances[1]) || canBeStronger(without, for: demand)
    }

    // MARK: - Spread

    private func cost(_ files: [File]) -> Crowding { Crowding(of: files.map(\.site)) }

    private func leastCrowded(_ candidates: [Site], among files: [File]) -> [Site] {
        let sites = files.map(\.site)
        let crowding = candidates.map { Crowding(at: $0, among: sites) }
        let least = crowding.min()
        return zip(candidates, crowding).filter { $0.1 == least }.map(\.0)
    }

    /// The most crowded file for which there is a less crowded place.
    private func bestMove(
        in core: [File], to candidates: (Int) -> [Site]
    ) -> (index: Int, targets: [Site])? {
        let sites = core.map(\.site)
        let crowding = sites.map { Crowding(at: $0, among: sites) }
        for index in core.indices.sorted(by: { crowding[$0] > crowding[$1] })
        where crowding[index] > Crowding() {
            var others = core
            others.remove(at: index)
            let free = candidates(core[index].number).filter { site in
                !sites.contains(site)
                    && (scheme == nil || failureDomain == .disk
                        || !others.contains { $0.site.machine == site.machine })
            }
            let best = leastCrowded(free, among: others)
            guard let first = best.first,
                Crowding(at: first, among: others.map(\.site)) < crowding[index]
            else { continue }
            return (index, best)
        }
        return nil
    }

    /// One move may gain nothing by itself, so this follows moves to their end.
    private func canBeStronger(_ core: [File], for demand: PlacementDemand) -> Bool {
        guard cost(core) > Crowding() else { return false }
        let allowed = members.filter { demand.allows($0) }
        // Following moves takes milliseconds among hundreds of disks.
        guard !isSpreadEvenly(core, over: allowed) else { return false }
        var best = core
        while let move = bestMove(in: best, to: { _ in allowed }) {
            best[move.index] = File(move.targets[0], number: best[move.index].number)
        }
        return best != core && strength(of: best) > strength(of: core)
    }

    /// Whether files survive as many failures as they would if they were spread evenly over all hosts
    /// and zones, which no placement can exceed.
    private func isSpreadEvenly(_ core: [File], over allowed: [Site]) -> Bool {
        func limit<Domain: Hashable>(_ domain: (Site) -> Domain) -> Int {
            var domains = Set(core.map { domain($0.site) })
            for site in allowed where domains.count < core.count { domains.insert(domain(site)) }
            return Self.fatalLossCount(
                among: (0..<domains.count).map { (core.count + $0) / domains.count }, of: scheme)
        }
        let current = strength(of: core)
        return current.hosts >= limit(\.machine) && current.zones >= limit(\.zone)
    }

    private func strength(of core: [File]) -> Strength {
        func count<Domain: Hashable>(_ domain: (File) -> Domain) -> Int {
            Self.fatalLossCount(
                among: Dictionary(grouping: core, by: domain).values.map(\.count), of: scheme)
        }
        return Strength(hosts: count(\.site.machine), zones: count(\.site.zone))
    }

    /// The fewest domains, of those with these numbers of files, whose loss leaves too few files.
    static func fatalLossCount(among fileCounts: [Int], of scheme: ErasureScheme?) -> Int {
        var rest = fileCounts.sorted()
        while rest.reduce(0, +) >= scheme?.dataCount ?? 1 { rest.removeLast() }
        return fileCounts.count - rest.count
    }
}
