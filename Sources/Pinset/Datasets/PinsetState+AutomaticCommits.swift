/// When the draft of S3 is committed without a request (RFC 0058).
extension PinsetState {
    /// Under steady writes, no object stays uncommitted for more periods than this.
    private static let automaticCommitPeriodLimit = 6

    /// Whether the automatic commit of a draft should begin now.
    ///
    /// - Parameter interval: Until the next opportunity.
    package func isAutomaticCommitDue(for draft: Draft, at now: LogTime, interval: Duration) -> Bool
    {
        guard let period = automaticCommitPeriod(of: draft) else { return false }
        if now.time(since: draft.updatedAt) >= period { return true }
        // Otherwise a draft does not record when its remaining writes began.
        guard recordsDraftHistory else { return false }
        // The last period is left for the commit itself.
        let limit = period * (Self.automaticCommitPeriodLimit - 1)
        return now.time(since: draft.pendingSince) >= max(period, limit - interval)
    }

    /// Whether a draft is committed automatically, and that commit is not overdue.
    ///
    /// - Parameter interval: Between the checks for due commits.
    package func isCommitScheduled(for draft: Draft, at now: LogTime, interval: Duration) -> Bool {
        guard let period = automaticCommitPeriod(of: draft) else { return false }
        // One interval until the check, and one for the commit.
        let grace = interval * 2
        return now.time(since: draft.updatedAt) <= period + grace
            && now.time(since: draft.pendingSince)
                <= period * Self.automaticCommitPeriodLimit + grace
    }

    private func automaticCommitPeriod(of draft: Draft) -> Duration? {
        guard draft.id.name == DraftID.objects else { return nil }
        return dataset(draft.id.dataset)?.policy.autoCommitDelay.map { .milliseconds($0) }
    }
}

extension Draft {
    /// About when its oldest write was made.
    fileprivate var pendingSince: LogTime { lastCommit?.time ?? createdAt }
}

extension LogTime {
    fileprivate func time(since earlier: LogTime) -> Duration {
        .milliseconds(
            millisecondsSinceEpoch - min(millisecondsSinceEpoch, earlier.millisecondsSinceEpoch))
    }
}
