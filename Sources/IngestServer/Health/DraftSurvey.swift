import IngestAPI
import Pinset

/// The health of all drafts. Internal ones count only while they are unhealthy.
struct DraftSurvey: Sendable {
    var healthyCount = 0
    var unhealthy: [(label: String, shards: ShardCensus)] = []

    /// The number of drafts by health.
    var counts: [String: Int] {
        let unavailable = unhealthy.count { $0.shards.health == .unavailable }
        return [
            Health.healthy.rawValue: healthyCount,
            Health.degraded.rawValue: unhealthy.count - unavailable,
            Health.unavailable.rawValue: unavailable,
        ]
    }

    /// Such as `3 drafts: s3 of photos, night of logs and 1 more`.
    static func text(_ labels: [String], limit: Int) -> String {
        "\(labels.count.counting("draft")): " + labels.prefix(limit).joined(separator: ", ")
            + (labels.count > limit ? " and \(labels.count - limit) more" : "")
    }
}

extension DraftSurvey {
    /// - Parameter userDraftCount: Of the surveyed datasets, if those are not all.
    init(_ survey: RootSurvey, userDraftCount: Int? = nil, in state: PinsetState) {
        let found = survey.unhealthyDrafts
        self.init(
            healthyCount: (userDraftCount ?? state.userDraftCount)
                - found.keys.count { !$0.isInternal },
            unhealthy: found.sorted { $0.key < $1.key }.map { (state.label(of: $0.key), $0.value) })
    }
}
