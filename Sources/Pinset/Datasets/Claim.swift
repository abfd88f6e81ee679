import Multiformats

/// Identifies a claim. Claims and datasets are numbered from one counter.
package struct ClaimID: Hashable, Comparable, Sendable {
    package let rawValue: Int

    package init(rawValue: Int) { self.rawValue = rawValue }

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// A reason to store a root: a version of a dataset, or an owner's plain pin (RFC 0024).
package struct Claim: Equatable, Sendable {
    /// What makes a claim a version.
    package struct Version: Equatable, Sendable {
        package var dataset: DatasetID
        package var number: Int
        package var message = ""
        /// Ascending.
        package var tags: [String] = []
        /// See `ClaimRequest`.
        package var batch: String?
        package var cidOptions: String?
        /// When the version was added, if its request dated it before the previous version.
        var backdatedAt: LogTime?
        /// `nil` if every file has the version's date, and for a version from before cluster version 4.
        package var attributes: VersionAttributes?
        /// The result of later edits that changed only attributes. The next version builds on it.
        package var amendedAttributes: VersionAttributes?
    }

    /// The undo window of a removed claim.
    package struct Removal: Equatable, Sendable {
        package var until: LogTime
        /// Orders removals. The claims that one command removed have the same index.
        package var index: LogIndex
    }

    /// What the requests for a lock have asked for.
    struct LockTerms: Equatable, Sendable {
        /// The longest duration, in milliseconds.
        var duration: Int
        /// The latest end that was given as a date.
        var fixedEnd: LogTime?
    }

    /// What an upload counted. A client can state these figures, so they belong to its claim.
    struct Content: Equatable, Sendable {
        var byteCount: Int
        var fileCount: Int?
    }

    package var id: ClaimID
    package var root: CID
    /// The name is the dataset's, and empty for a plain pin. The metadata has the owner entry.
    package var options: UploadOptions
    package var createdAt: LogTime
    /// Set while `createdAt` is in doubt: the date that was recorded before any correction.
    package var originalDate: LogTime?
    /// The ID of the token that created the claim.
    package var author: String?
    /// Orders the claims of all datasets. It never falls as a dataset's version numbers rise.
    package var rank: Int
    /// `nil` for a plain pin.
    package var version: Version?
    package var removal: Removal?
    /// Set while the version is locked, which can be a little longer than until this time.
    package var lockedUntil: LogTime?
    /// Set if a lock was requested as a duration, so that `lockedUntil` depends on a clock.
    var lockTerms: LockTerms?
    /// Before cluster version 3, the root was also added under another name or token, which was not
    /// recorded. Retention keeps such a version.
    package var wasShared = false
    /// `nil` takes the root's figures.
    var content: Content?
    package var changes = ChangeHistory()

    package var owner: String? { options.owner }
    package var isLive: Bool { removal == nil }
    package var isTagged: Bool { version?.tags.isEmpty == false }

    /// `NAME@7` for a version, and the root for a plain pin.
    package var reference: String {
        version.map { "\(options.name)@\($0.number)" } ?? root.description
    }

    /// The date at the claim's creation, which no correction changes.
    package var recordedAt: LogTime { originalDate ?? createdAt }

    /// When the claim is deleted: at its expiry, or at the end of its undo window.
    package var deadline: LogTime? { removal?.until ?? options.expireAt }

    /// Decides the claim's day, week and month. Backdating must not displace the versions of past ones.
    var retentionTime: LogTime { version?.backdatedAt ?? createdAt }

    package func isNewer(than other: Claim) -> Bool { ClaimKey(self) < ClaimKey(other) }
}

/// The claim that an add or `claimRoot` resulted in.
package struct ClaimResult: Equatable, Sendable {
    package var claim: ClaimID
    /// False if the add repeated the newest version or the owner's plain pin.
    package var isNew: Bool
}

/// Sorts the newest claim first.
struct ClaimKey: Comparable, Sendable {
    let rank: Int
    let number: Int
    let id: ClaimID

    init(_ claim: Claim) {
        rank = claim.rank
        number = claim.version?.number ?? 0
        id = claim.id
    }

    static func < (left: Self, right: Self) -> Bool {
        (left.rank, left.number, left.id) > (right.rank, right.number, right.id)
    }
}
