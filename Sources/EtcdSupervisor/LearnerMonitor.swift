import EtcdClient

/// Detects a learner that does not respond although its peer is up, for example behind a firewall.
///
/// A timeout applies to one etcd member. Once that member is removed, its peer is eligible again,
/// but ranks behind candidates with fewer failures.
struct LearnerMonitor {
    private var unresponsive: (id: UInt64, since: ContinuousClock.Instant)?
    private var failureCounts: [String: Int] = [:]
    /// The peer URLs of the current learner, if it has timed out.
    private(set) var timedOutURLs: [String] = []

    /// Records the state of the current learner, if there is one.
    ///
    /// - Returns: `true` the first time that the learner exceeds `timeout`.
    @discardableResult
    mutating func observe(
        _ learner: EtcdMember?, responds: Bool, at now: ContinuousClock.Instant, timeout: Duration
    ) -> Bool {
        if responds || learner?.id != unresponsive?.id {
            unresponsive = nil
            timedOutURLs = []
        }
        guard let learner else { return false }
        if responds {
            for url in learner.peerURLs { failureCounts[url] = nil }
            return false
        }
        let since = unresponsive?.since ?? now
        unresponsive = (learner.id, since)
        guard timedOutURLs.isEmpty, now - since >= timeout else { return false }
        timedOutURLs = learner.peerURLs
        for url in timedOutURLs { failureCounts[url, default: 0] += 1 }
        return true
    }

    func failureCount(of peerURL: String) -> Int { failureCounts[peerURL, default: 0] }
}
