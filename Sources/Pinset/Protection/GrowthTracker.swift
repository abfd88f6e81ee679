import ShardPlanner

/// Times how long the members have been unchanged, so that a cluster that is being assembled converts
/// its shards once (RFC 0054).
package struct GrowthTracker: Sendable {
    private let settlingPeriod: Duration
    private var sites: [Site]?
    private var changedAt = Duration.zero

    package init(settlingPeriod: Duration) { self.settlingPeriod = settlingPeriod }

    /// The command that is due to adapt outgrown policies, if any.
    ///
    /// - Parameter now: Of a monotonic clock.
    package mutating func adaptation(in state: PinsetState, at now: Duration) -> Command? {
        let current = state.spread.sites
        if current != sites {
            sites = current
            changedAt = now
        }
        let isSettled = now - changedAt >= settlingPeriod
        return state.redundancyAdaptation(settled: isSettled ? current.map(\.peer) : [])
    }
}
