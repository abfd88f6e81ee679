import Multiformats
import ShardPlanner

/// Locks on versions (RFC 0035).
///
/// A lock is in force until `expirePins` clears it. The time of any other command is one peer's
/// clock, so it must not decide whether a version can be removed.
extension PinsetState {
    package var hasLocks: Bool { !catalog.locks.isEmpty }

    /// Whether a lock ends after `start` and at or before `end`.
    package func hasLock(endingAfter start: LogTime, through end: LogTime) -> Bool {
        var later = catalog.locks.elements { $0.time <= start }
        return later.next().map { $0.time <= end } ?? false
    }

    /// Whether another dataset under this name would escape a lock or the policy `--lock-for`.
    package func usesLocks(_ dataset: Dataset) -> Bool {
        dataset.policy.lockDuration != nil
            || hasLocks && versions(of: dataset.id).contains { $0.lockedUntil != nil }
    }

    /// Also restores removed versions, because a recovery can learn of a lock late.
    mutating func lock(_ claims: [Claim], until end: LogTime, duration: Int?) throws(Refusal) {
        guard claims.allSatisfy({ $0.version != nil }) else { throw .catalog(.needsName) }
        restore(claims)
        for var claim in claims.compactMap({ self.claim($0.id) }) {
            claim.lock(until: end, duration: duration)
            catalog.save(claim)
        }
        settle(claims)
    }

    mutating func releaseLocks(at time: LogTime) {
        let due = catalog.locks.prefix { $0.time <= time }.compactMap { claim($0.key) }
        guard !due.isEmpty else { return }
        for var claim in due {
            (claim.lockedUntil, claim.lockTerms) = (nil, nil)
            catalog.save(claim)
        }
        settle(due)
    }

    /// Restarts the locks whose duration was counted from a clock that was far ahead of `time`.
    ///
    /// The clocks may instead be slow now. A lock therefore moves only by more than its duration:
    /// the jump that corrects them then skips its end, and is not trusted until the lock has run.
    mutating func correctLocks(at time: LogTime) {
        for var claim in catalog.locks.compactMap({ self.claim($0.key) }) {
            guard let terms = claim.lockTerms, let old = claim.lockedUntil else { continue }
            let end = max(terms.fixedEnd ?? .zero, time.adding(milliseconds: terms.duration))
            guard end.adding(milliseconds: terms.duration) < old else { continue }
            claim.lockedUntil = end
            saveDate(of: claim)
        }
    }

    /// Throws if the other holders cannot give a locked version the host and zone failures that it
    /// survives with these. Holders that are down may always be drained, so that repair can proceed.
    func checkLocks(allowDraining ids: Set<PeerID>) throws(Refusal) {
        guard hasLocks else { return }
        let working = spread.sites.filter { peers[$0.peer]?.isUp == true }
        let leaving = ids.intersection(working.map(\.peer))
        // The holders that are down may or may not return.
        let changes = [spread.sites, working].map { sites in
            [sites, sites.filter { !leaving.contains($0.peer) }].map(spread.with)
        }
        var seen: Set<AllocationPolicy> = []
        for lock in catalog.locks {
            guard let claim = claim(lock.key) else { continue }
            let policy = claim.options.policy
            guard !policy.isEverywhere, seen.insert(policy).inserted else { continue }
            for change in changes {
                let allowed = change.map { $0.restricted(to: policy.userAllocations) }
                let strengths = allowed.map { $0.strength(of: policy.redundancy) }
                // A spread assumes holders for the remaining files, which may turn up anywhere.
                let fileCount = min(allowed[0].sites.count, policy.redundancy.targetFileCount)
                guard strengths[1].covers(strengths[0]), allowed[1].sites.count >= fileCount else {
                    throw .catalog(.drainWeakensLock(reference: claim.reference))
                }
            }
        }
    }

    /// Throws unless a lock allows these options, whether or not the draining holders stay.
    func checkLock(of claim: Claim, allows new: UploadOptions) throws(Refusal) {
        guard claim.lockedUntil != nil else { return }
        try claim.checkLock(allows: new, on: spread)
        guard holders.count > spread.sites.count else { return }
        try claim.checkLock(
            allows: new, on: spread.with(holders.map(\.site)))
    }

    /// Applies the policy `--lock-for` to a version that is being added.
    func applyLockPolicy(to plan: inout PlannedClaim) {
        guard let duration = plan.dataset?.policy.lockDuration else { return }
        plan.claim.lock(until: logTime.adding(milliseconds: duration), duration: duration)
    }
}

extension Claim {
    /// - Parameter duration: The milliseconds from which `end` was computed; `nil` for a date.
    package mutating func lock(until end: LogTime, duration: Int? = nil) {
        if let duration {
            let known = lockTerms ?? LockTerms(duration: duration, fixedEnd: lockedUntil)
            lockTerms = LockTerms(duration: max(known.duration, duration), fixedEnd: known.fixedEnd)
        } else if let known = lockTerms {
            lockTerms?.fixedEnd = max(known.fixedEnd ?? end, end)
        }
        extendLock(to: end)
    }

    /// Never shortens a lock. An earlier expiry moves to the end of the lock.
    mutating func extendLock(to end: LogTime) {
        lockedUntil = max(lockedUntil ?? end, end)
        options.expireAt = options.expireAt.map { max($0, end) }
    }

    /// Throws if a tag or a lock protects the version from removal.
    package func checkIsRemovable() throws(Refusal) {
        if let end = lockedUntil { throw .catalog(.locked(reference: reference, until: end)) }
        try checkIsUntagged()
    }

    /// Throws if the version is locked and these options would move it, end it sooner, or let it
    /// survive fewer failures.
    func checkLock(allows new: UploadOptions, on spread: Spread) throws(Refusal) {
        guard let end = lockedUntil else { return }
        let (old, policy) = (options.policy, new.policy)
        let keepsRedundancy =
            policy == old
            || spread.restricted(to: policy.userAllocations)
                .isAtLeastAsStrong(policy.redundancy, as: old.redundancy)
        let keepsPeers =
            policy.userAllocations.isEmpty
            || !old.userAllocations.isEmpty
                && old.userAllocations.allSatisfy(policy.userAllocations.contains)
        guard new.name == options.name, new.expireAt ?? end >= end, keepsRedundancy, keepsPeers
        else { throw .catalog(.locked(reference: reference, until: end)) }
    }
}

extension LogTime {
    fileprivate func adding(milliseconds count: Int) -> LogTime {
        LogTime(millisecondsSinceEpoch: millisecondsSinceEpoch &+ UInt64(count))
    }
}
