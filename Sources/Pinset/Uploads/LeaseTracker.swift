import ShardPlanner

/// Decides when a waiting upload has used up its lease.
///
/// Waits are timed by a local monotonic clock, so that no wrong date deletes an upload. A restart
/// of the observing peer only lengthens them.
package struct LeaseTracker: Sendable {
    private let gracePeriod: Duration
    private var waits: [UploadID: (since: LogTime, firstSeen: Duration)] = [:]

    /// - Parameter gracePeriod: The shortest wait, whatever the lease.
    package init(gracePeriod: Duration) { self.gracePeriod = gracePeriod }

    /// - Returns: The commands that abort the expired uploads. Each has no effect if the coordinator
    ///   has returned before it is applied.
    package mutating func expiries(in state: PinsetState, at now: Duration) -> [Command] {
        let earlier = exchange(&waits, with: [:])
        return state.waitingUploads.compactMap { upload in
            guard let since = state.waitingSince(upload), let lease = upload.lease,
                // A group expires with its leader, once none of its streams has a coordinator.
                upload.leader == nil,
                !state.streams(of: upload.id).contains(where: state.isProgressing)
            else { return nil }
            let known = earlier[upload.id].flatMap { $0.since == since ? $0 : nil }
            let wait = known ?? (since, now)
            waits[upload.id] = wait
            let isExcused =
                !upload.isFenced && state.peer(upload.options.coordinator)?.isInMaintenance == true
            guard !isExcused, now - wait.firstSeen >= max(gracePeriod, .seconds(lease.seconds))
            else { return nil }
            let reason = "it had no coordinator for its lease of \(lease.seconds) s"
            return .lease(.discard(upload.id, reason: reason, waitingSince: since))
        }
    }
}
