import Multiformats

/// Corrects the dates of claims reversibly, from cluster version 4 on.
///
/// When the cluster time is ahead of the clocks, either it came from a fast clock or the clocks
/// are slow now. The state cannot tell which, so it keeps both dates.
extension PinsetState {
    /// Whether a removal at or before a log index can still be undone.
    package func hasUndoWindow(openedBy index: LogIndex) -> Bool {
        catalog.removed.contains { key in claim(key.id)?.removal.map { $0.index <= index } == true }
    }

    package func hasDatesToRestore(after start: LogTime, through end: LogTime) -> Bool {
        rules.correctsDates
            && catalog.claims.values.contains {
                $0.dateToRestore(after: start, through: end) != nil
            }
    }

    /// The live versions whose corrected date has an original that is still in the future.
    package func countOfVersions(originallyAfter time: LogTime) -> Int {
        catalog.claims.values.count { claim in
            claim.isLive && claim.version != nil && claim.originalDate.map { $0 > time } == true
        }
    }

    mutating func correctDates(after time: LogTime) {
        for var claim in catalog.claims.values.filter({ max($0.createdAt, $0.retentionTime) > time }
        ) {
            claim.originalDate = claim.recordedAt
            claim.createdAt = min(claim.createdAt, time)
            saveDate(of: claim)
        }
    }

    /// Restores the original dates between `start` and the cluster time. Later claims with an
    /// earlier date than these were made by the slow clock, so their dates are now in doubt.
    mutating func restoreDates(after start: LogTime) -> Outcome {
        var latestRestored = LogTime.zero
        for var claim in catalog.claims.values.sorted(by: { $0.id < $1.id }) {
            if let original = claim.dateToRestore(after: start, through: logTime) {
                if var root = roots[claim.root], root.pinnedAt == claim.createdAt {
                    root.pinnedAt = original
                    setPin(root)
                }
                (claim.createdAt, claim.originalDate) = (original, nil)
                latestRestored = max(latestRestored, original)
            } else if claim.originalDate == nil, claim.createdAt < latestRestored {
                claim.originalDate = claim.createdAt
            } else {
                continue
            }
            saveDate(of: claim)
        }
        return .done
    }

    mutating func saveDate(of claim: Claim) {
        catalog.save(claim)
        if let root = storedRoot(claim.root) { effects.changes.add(root) }
    }
}

extension Claim {
    fileprivate func dateToRestore(after start: LogTime, through end: LogTime) -> LogTime? {
        originalDate.flatMap { $0 > max(start, createdAt) && $0 <= end ? $0 : nil }
    }
}
