import IngestAPI
import Pinset

extension RootSurvey {
    /// The number of roots by health.
    var rootCounts: [String: Int] {
        let unavailable = unhealthy.count { $0.shards.health == .unavailable }
        return [
            Health.healthy.rawValue: rootCount - unhealthy.count,
            Health.degraded.rawValue: unhealthy.count - unavailable,
            Health.unavailable.rawValue: unavailable,
        ]
    }
}

extension HealthReport.ShardCounts {
    init(_ census: ShardCensus) {
        self.init(
            total: census.total, unavailable: census.unreadable,
            underReplicated: census.underReplicated, overReplicated: census.overReplicated)
        if census.misplaced > 0 { misplaced = census.misplaced }
    }
}

extension ToleratedFailures {
    init(_ tolerance: FailureTolerance) {
        self.init(hosts: tolerance.hosts, zones: tolerance.zones, disks: tolerance.disks)
    }
}
