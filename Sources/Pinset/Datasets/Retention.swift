import Multiformats

/// How many versions of a dataset to keep. A count of 0 turns a rule off.
package struct Retention: Equatable, Sendable {
    package var last = 0
    /// Keep the newest version of this many hours, days, weeks or months that have one. Periods are
    /// in UTC, and weeks begin on Monday.
    package var hourly = 0
    package var daily = 0
    package var weekly = 0
    package var monthly = 0
    /// Keep the versions of this many milliseconds before the newest one. A feed that has stopped
    /// thus keeps its last versions.
    package var within = 0

    package init(
        last: Int = 0, hourly: Int = 0, daily: Int = 0, weekly: Int = 0, monthly: Int = 0,
        within: Int = 0
    ) {
        self.last = last
        self.hourly = hourly
        self.within = within
        self.daily = daily
        self.weekly = weekly
        self.monthly = monthly
    }

    /// Without a rule, every version is kept.
    package var isEmpty: Bool { self == Retention() }

    var needsVersion10: Bool { hourly > 0 || within > 0 }
}

/// Why retention keeps a version. The raw values appear in the API.
package enum RetentionReason: String, CaseIterable, Sendable {
    case last, within, hourly, daily, weekly, monthly, tagged, locked
    case newestPermanent = "newest-permanent"
    /// No version is permanent, and this one expires last.
    case lastToExpire = "last-to-expire"
    case newestWithFiles = "newest-with-files"
    case newestAvailable = "newest-available"
    /// A rule by time might keep it, if its date or the next version's is wrong.
    case dateInDoubt = "date-in-doubt"
    /// See `Claim.wasShared`.
    case shared
    /// Another root of the same add is kept.
    case sameAdd = "same-add"
}

/// What retention decides for one version.
package struct RetentionVerdict: Equatable, Sendable {
    package let claim: Claim
    /// Empty if the version is to be removed.
    package var reasons: [RetentionReason]

    package init(claim: Claim, reasons: [RetentionReason]) {
        self.claim = claim
        self.reasons = reasons
    }

    package var isKept: Bool { !reasons.isEmpty }
}

extension PinsetState {
    /// Decides for each live version, newest first. No command depends on it.
    ///
    /// - Parameters:
    ///   - retention: Must have a rule.
    ///   - offline: Peers whose files cannot be read; by default `downPeers`.
    ///   - now: Keeps a version that is dated in the future from making the others look old.
    package func retentionVerdicts(
        for id: DatasetID, _ retention: Retention, offline: Set<PeerID>? = nil,
        at now: LogTime? = nil
    ) -> [RetentionVerdict] {
        precondition(!retention.isEmpty, "without a rule there is nothing to decide")
        let versions = versions(of: id)
        var reasons = versions.map { claim -> [RetentionReason] in
            let held: [RetentionReason] = claim.lockedUntil == nil ? [] : [.locked]
            return (claim.isTagged ? [.tagged] : claim.wasShared ? [.shared] : []) + held
        }
        let adds = Self.adds(of: versions)
        for (reason, count, period) in retention.rules {
            var (seen, followsDoubt) = (Set<Int>(), false)
            for add in adds where seen.count < count {
                let isInDoubt = period != nil && versions[add[0]].originalDate != nil
                let key = period?(versions[add[0]].retentionTime) ?? add[0]
                if !isInDoubt, seen.insert(key).inserted {
                    for index in add { reasons[index].append(reason) }
                } else if isInDoubt || followsDoubt {
                    for index in add where !reasons[index].contains(.dateInDoubt) {
                        reasons[index].append(.dateInDoubt)
                    }
                }
                followsDoubt = isInDoubt
            }
        }
        for (index, reason) in recentVersions(among: versions, within: retention.within, at: now)
        where !reasons[index].contains(reason) {
            reasons[index].append(reason)
        }
        // A failed producer leaves an empty file, and an unmounted source an empty directory.
        let hasContent = versions.contains(where: hasBytes) ? hasBytes : hasFiles
        let isPermanent = { (claim: Claim) in claim.options.expireAt == nil }
        let lastExpiry =
            versions.contains(where: isPermanent)
            ? nil : versions.compactMap(\.options.expireAt).max()
        let safeguards: [(RetentionReason, (Claim) -> Bool)] = [
            (.newestPermanent, isPermanent),
            (.lastToExpire, { lastExpiry != nil && $0.options.expireAt == lastExpiry }),
            (.newestWithFiles, hasContent),
            (.newestPermanent, { isPermanent($0) && hasContent($0) }),
            (.newestAvailable, { health(ofRoot: $0.root, offline: offline) != .unavailable }),
        ]
        for (reason, applies) in safeguards {
            guard let index = versions.firstIndex(where: applies), reasons[index].isEmpty else {
                continue
            }
            reasons[index] = [reason]
        }
        for add in adds where add.contains(where: { !reasons[$0].isEmpty }) {
            for index in add where reasons[index].isEmpty { reasons[index] = [.sameAdd] }
        }
        return zip(versions, reasons).map(RetentionVerdict.init)
    }

    /// The positions of the versions that the rule `within` keeps, each with the reason.
    private func recentVersions(among versions: [Claim], within duration: Int, at now: LogTime?)
        -> [(Int, RetentionReason)]
    {
        guard duration > 0 else { return [] }
        let newest = versions.first { $0.originalDate == nil }?.retentionTime ?? .zero
        let end = min(newest, now ?? logTime).millisecondsSinceEpoch
        let start = end - min(end, UInt64(duration))
        return versions.enumerated().compactMap { index, claim in
            if claim.originalDate != nil { return (index, .dateInDoubt) }
            return claim.retentionTime.millisecondsSinceEpoch >= start ? (index, .within) : nil
        }
    }

    private func hasFiles(_ claim: Claim) -> Bool {
        record(of: claim).map { ($0.fileCount ?? $0.contentByteCount) > 0 } ?? false
    }

    private func hasBytes(_ claim: Claim) -> Bool {
        record(of: claim).map { $0.fileCount != 0 && $0.contentByteCount > 0 } ?? false
    }

    /// The positions of the versions that each add created.
    private static func adds(of versions: [Claim]) -> [[Int]] {
        var (adds, batches) = ([[Int]](), [String: Int]())
        for (index, claim) in versions.enumerated() {
            if let add = claim.version?.batch.flatMap({ batches[$0] }) {
                adds[add].append(index)
                continue
            }
            if let batch = claim.version?.batch { batches[batch] = adds.count }
            adds.append([index])
        }
        return adds
    }
}

extension Retention {
    /// Each rule keeps the newest add of `count` periods. Without a period, every add is one.
    fileprivate var rules: [(RetentionReason, count: Int, period: ((LogTime) -> Int)?)] {
        [
            (.last, last, nil),
            (.hourly, hourly, { Int($0.millisecondsSinceEpoch / 3_600_000) }),
            (.daily, daily, { $0.day }),
            // Day 0 was a Thursday.
            (.weekly, weekly, { ($0.day + 3) / 7 }),
            (.monthly, monthly, { $0.month }),
        ]
    }
}

extension LogTime {
    fileprivate var day: Int { Int(millisecondsSinceEpoch / 86_400_000) }

    /// Months since March of the year 0 in the Gregorian calendar.
    fileprivate var month: Int {
        // Years that begin in March have the leap day at their end, and 400 of them have 146,097 days.
        let (cycle, day) = (self.day + 719_468).quotientAndRemainder(dividingBy: 146_097)
        let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365
        let dayOfYear = day - (365 * year + year / 4 - year / 100)
        return (cycle * 400 + year) * 12 + (5 * dayOfYear + 2) / 153
    }
}
