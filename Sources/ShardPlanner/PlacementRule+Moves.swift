import Multiformats

/// Finds the move that lets a core survive more failures.
extension PlacementRule {
    /// The index of a file in its core, and its equally good targets.
    typealias Move = (index: Int, targets: [Site])

    /// Files, or holders, that are equal in this are equally far from every goal.
    private struct Position: Hashable {
        let zone: String?
        let filesOnHost: Int
    }

    func canBeStronger(_ core: [File], for demand: PlacementDemand, toward goal: ToleranceGoal?)
        -> Bool
    {
        guard let goal else { return isLessCrowdedPlacementStronger(core, for: demand) }
        return goal.distance(of: core.map(\.site)).failureCount > 0
    }

    /// A move that brings a core nearer to its goal, and costs no host or zone on the way.
    ///
    /// - Parameter candidates: The holders that can store a file with this number.
    func move(in core: [File], toward goal: ToleranceGoal?, to candidates: (Int) -> [Site]) -> Move?
    {
        guard let goal else {
            return leastCrowdingMove(in: core, to: candidates).flatMap {
                keepsTolerance(core, moving: $0.index, to: $0.targets[0], upTo: .unlimited)
                    ? $0 : nil
            }
        }
        let sites = core.map(\.site)
        let crowding = sites.map { Crowding(at: $0, among: sites) }
        let filesOnHost = Dictionary(grouping: sites, by: \.machine).mapValues(\.count)
        let holders = Set(sites.map(\.peer))
        var tried: Set<Position> = []
        for index in core.indices.sorted(by: { crowding[$0] > crowding[$1] }) {
            let source = sites[index]
            let position = Position(zone: source.zone, filesOnHost: crowding[index].onHost)
            guard tried.insert(position).inserted else { continue }
            let free = candidates(core[index].number).filter {
                !holders.contains($0.peer) && $0.machine != source.machine
            }
            var positions = Dictionary(grouping: free) {
                Position(zone: $0.zone, filesOnHost: filesOnHost[$0.machine] ?? 0)
            }
            if isOnePerHost { positions = positions.filter { $0.key.filesOnHost == 0 } }
            let targets = nearest(positions.values, moving: index, in: core, toward: goal)
            guard !targets.isEmpty else { continue }
            let others = core.filter { $0 != core[index] }
            return (index, leastCrowded(targets.sorted { $0.peer < $1.peer }, among: others))
        }
        return nil
    }

    /// - Parameter targets: Grouped by their positions.
    private func nearest(
        _ targets: some Collection<[Site]>, moving index: Int, in core: [File],
        toward goal: ToleranceGoal
    ) -> [Site] {
        var sites = core.map(\.site)
        let current = goal.distance(of: sites)
        let rated = targets.map { equal in
            sites[index] = equal[0]
            return (sites: equal, distance: goal.distance(of: sites))
        }
        let nearer = rated.filter {
            $0.distance < current
                && keepsTolerance(core, moving: index, to: $0.sites[0], upTo: goal.tolerance)
        }
        let least = nearer.map(\.distance).min()
        return nearer.filter { $0.distance == least }.flatMap(\.sites)
    }

    private func keepsTolerance(
        _ core: [File], moving index: Int, to target: Site, upTo limit: Tolerance
    ) -> Bool {
        var sites = core.map(\.site)
        let before = Tolerance(of: sites, scheme: scheme).limited(to: limit)
        sites[index] = target
        let after = Tolerance(of: sites, scheme: scheme)
        return after.hosts >= before.hosts && after.zones >= before.zones
    }

    // MARK: - Without a goal

    /// The most crowded file for which there is a less crowded place.
    private func leastCrowdingMove(in core: [File], to candidates: (Int) -> [Site]) -> Move? {
        let sites = core.map(\.site)
        let crowding = sites.map { Crowding(at: $0, among: sites) }
        for index in core.indices.sorted(by: { crowding[$0] > crowding[$1] })
        where crowding[index] > Crowding() {
            var others = core
            others.remove(at: index)
            let free = candidates(core[index].number).filter { site in
                !sites.contains(site)
                    && (!isOnePerHost || !others.contains { $0.site.machine == site.machine })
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
    private func isLessCrowdedPlacementStronger(_ core: [File], for demand: PlacementDemand) -> Bool
    {
        guard Crowding(of: core.map(\.site)) > Crowding() else { return false }
        let allowed = members.restricted(to: demand).sites
        // Following moves takes milliseconds among hundreds of disks.
        guard !isSpreadEvenly(core, over: allowed) else { return false }
        var best = core
        while let move = leastCrowdingMove(in: best, to: { _ in allowed }) {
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
            return Tolerance.fatalLossCount(
                among: (0..<domains.count).map { (core.count + $0) / domains.count }, of: scheme)
        }
        let current = strength(of: core)
        return current.hosts >= limit(\.machine) && current.zones >= limit(\.zone)
    }
}
