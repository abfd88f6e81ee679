/// The tolerance that repair aims for with one form of a shard.
struct ToleranceGoal: Sendable {
    /// How far a placement is from the goal. Zero if it survives as many hosts and zones.
    struct Distance: Comparable {
        /// The host and zone failures that it lacks.
        var failureCount = 0
        /// The files that exceed the nearest limits. One move may gain no failure, but lowers this.
        var fileCount = 0

        static func < (left: Distance, right: Distance) -> Bool {
            (left.failureCount, left.fileCount) < (right.failureCount, right.fileCount)
        }
    }

    let tolerance: Tolerance
    private let scheme: ErasureScheme?
    private let limits: [PlacementSearch.Limits]

    /// - Parameter current: What the shard survives now, of which the goal gives up nothing.
    init(_ scheme: ErasureScheme?, among placements: PlacementSearch, keeping current: Tolerance) {
        self.scheme = scheme
        tolerance = placements.best(keeping: current)
        limits = placements.limits(of: tolerance)
    }

    func distance(of sites: [Site]) -> Distance {
        let hosts = Tolerance.fileCounts(of: sites, by: \.machine)
        let zones = Tolerance.fileCounts(of: sites, by: \.zone)
        func lack(_ wanted: Int, _ counts: [Int]) -> Int {
            max(0, wanted + 1 - Tolerance.fatalLossCount(among: counts, of: scheme))
        }
        let failureCount = lack(tolerance.hosts, hosts) + lack(tolerance.zones, zones)
        guard failureCount > 0 else { return Distance() }
        let overruns = limits.map {
            max(0, $0.host.overrun(of: hosts)) + max(0, $0.zone.overrun(of: zones))
        }
        return Distance(failureCount: failureCount, fileCount: overruns.min() ?? 0)
    }
}

/// What every decision about the files of a shard minimizes.
struct PlacementCost: Comparable {
    let distance: ToleranceGoal.Distance
    let crowding: Crowding

    /// - Parameter goal: `nil` compares only the crowding.
    init(of files: [PlacementRule.File], toward goal: ToleranceGoal?) {
        let sites = files.map(\.site)
        distance = goal?.distance(of: sites) ?? .init()
        crowding = Crowding(of: sites)
    }

    static func < (left: PlacementCost, right: PlacementCost) -> Bool {
        (left.distance, left.crowding) < (right.distance, right.crowding)
    }
}
