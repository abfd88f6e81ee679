/// A dataset, as `GET /catalog` lists it.
package struct CatalogEntry: Equatable, Sendable, Codable {
    /// What new versions inherit, and which versions are kept. An absent option has the default.
    package struct Policy: Equatable, Sendable, Codable {
        package var redundancy: RedundancyDocument?
        /// Present if the cluster has chosen `redundancy`, and may raise it as it grows.
        package var isAutomatic: Bool?
        /// Peer IDs; empty allows all peers.
        package var allocations: [String] = []
        /// 0 stands for a single shard of any size.
        package var shardSize: UInt64?
        package var compress: Bool?
        package var metadata: [String: String] = [:]
        package var retention: RetentionDocument?
        /// How long a pruned version can be restored.
        package var keepForSeconds: Double?
        /// How long after its last write a draft is committed.
        package var autoCommitSeconds: Double?
        /// How long each new version is locked.
        package var lockForSeconds: Double?

        private enum CodingKeys: String, CodingKey {
            case redundancy, allocations, compress, metadata, retention
            case isAutomatic = "automatic"
            case shardSize = "shard_size"
            case autoCommitSeconds = "auto_commit_seconds"
            case keepForSeconds = "keep_for_seconds"
            case lockForSeconds = "lock_for_seconds"
        }

        package init() {}
    }

    /// What the dataset stores, in bytes, as a quota counts them.
    package struct Usage: Equatable, Sendable, Codable {
        package var newest = 0
        /// What only earlier versions need, or what awaits compaction.
        package var older = 0
        package var drafts = 0
        /// What only removed, restorable versions keep.
        package var removed = 0

        package init() {}

        package var total: Int { newest + older + drafts + removed }
    }

    package var name: String
    /// The owner's ID and name; absent without access control.
    package var owner: String?
    package var ownerName: String?
    package var created: WallTime
    package var policy = Policy()
    /// The numbers of live and of restorable versions.
    package var versions = 0
    package var removedVersions = 0
    /// The highest number that a version has had, and the lower ones that none has had, as pairs of
    /// inclusive bounds.
    package var lastVersion = 0
    package var skippedVersions: [[Int]] = []
    /// The files in its drafts, multipart uploads and imports; absent if there is none.
    package var draftBytes: Int?
    /// The version that each tag is on.
    package var tags: [String: Int] = [:]
    /// Absent if no version is live.
    package var latest: CatalogVersion?
    /// The names of the drafts; absent if there is none.
    package var drafts: [String]?
    /// Identifies the dataset across renames. Absent if it is removed, and up to release 0.7.0.
    package var id: Int?
    /// Present if the request asks for it.
    package var usage: Usage?

    private enum CodingKeys: String, CodingKey {
        case id, name, owner, created, policy, versions, tags, latest, drafts, usage
        case ownerName = "owner_name"
        case removedVersions = "removed_versions"
        case lastVersion = "last_version"
        case skippedVersions = "skipped_versions"
        case draftBytes = "draft_bytes"
    }

    package init(name: String, created: WallTime) {
        self.name = name
        self.created = created
    }
}

/// The retention rules of a dataset. A count of 0 turns a rule off.
package struct RetentionDocument: Equatable, Sendable, Codable {
    package var keepLast = 0
    package var keepDaily = 0
    package var keepWeekly = 0
    package var keepMonthly = 0
    /// Absent if the rule is off.
    package var keepHourly: Int?
    package var keepWithinSeconds: Double?

    private enum CodingKeys: String, CodingKey {
        case keepLast = "keep_last"
        case keepWithinSeconds = "keep_within_seconds"
        case keepHourly = "keep_hourly"
        case keepDaily = "keep_daily"
        case keepWeekly = "keep_weekly"
        case keepMonthly = "keep_monthly"
    }

    package init() {}
}

/// One version of a dataset.
package struct CatalogVersion: Equatable, Sendable, Codable {
    /// The reason of a version that a prune deletes because it was removed earlier.
    package static let purged = "removed-earlier"

    package var version: Int
    /// The root with this version's name, owner, time, expiry, redundancy and health.
    package var pin: DatasetDocument
    /// The ID of the token that added the version.
    package var author: String?
    /// The name of that token's owner.
    package var authorName: String?
    /// The label of that token, until it is revoked.
    package var authorLabel: String?
    package var message = ""
    package var tags: [String] = []
    package var metadata: [String: String] = [:]
    /// Versions with the same value come from one `add`.
    package var batch: String?
    /// The options that determined the CIDs, as a query string, if they are known.
    package var cidOptions: String?
    /// A digest of the attributes and change times of its files; absent if it has none.
    package var attributes: String?
    /// Present until `mirror` has replaced the attributes of a copy with those of its original.
    package var hasProvisionalAttributes: Bool?
    /// Set after an edit that changed only attributes: their digest, and the time of that edit.
    package var amendedAttributes: String?
    package var amendedAt: WallTime?
    /// Present while the version is locked.
    package var lockedUntil: WallTime?
    /// The end of a removed version's undo window.
    package var removedUntil: WallTime?
    /// In a list of removed versions, while the audit trail has the removal.
    package var removedAt: WallTime?
    package var removedBy: AuditActorDocument?
    /// Present while the version's date is in doubt: the date before any correction.
    package var originalDate: WallTime?
    /// Whether `prune` keeps the version, and why. Absent in other responses.
    package var kept: Bool?
    package var reasons: [String]?
    /// In the response to a tag or a lock, if the version lacks attributes that its bucket shows.
    package var warning: String?

    private enum CodingKeys: String, CodingKey {
        case version, pin, author, message, tags, metadata, batch, attributes, kept, reasons,
            warning
        case hasProvisionalAttributes = "attributes_provisional"
        case authorName = "author_name"
        case authorLabel = "author_label"
        case amendedAttributes = "amended_attributes"
        case amendedAt = "amended_at"
        case cidOptions = "cid_options"
        case lockedUntil = "locked_until"
        case removedUntil = "removed_until"
        case removedAt = "removed_at"
        case removedBy = "removed_by"
        case originalDate = "original_date"
    }

    package init(version: Int, pin: DatasetDocument) {
        self.version = version
        self.pin = pin
    }
}

/// What a reference means, as `GET /resolve` reports it.
package struct ResolutionDocument: Equatable, Sendable, Codable {
    package var root: String
    /// Below the root, without a leading slash.
    package var path = ""
    /// Absent for a CID.
    package var name: String?
    package var owner: String?
    /// Absent for a CID.
    package var version: Int?
    /// The names of the dataset's drafts, if it has any and the version is its newest.
    package var drafts: [String]?
    /// Present if the reference names no version, and the dataset has uncommitted S3 objects for
    /// which no commit is scheduled.
    package var incomplete: Bool?

    package init(root: String) { self.root = root }
}

/// The version that an upload resulted in.
package struct AddedVersion: Equatable, Sendable, Codable {
    package var name: String
    package var version: Int
    /// False if the root already was the newest version.
    package var created: Bool

    package init(name: String, version: Int, created: Bool) {
        self.name = name
        self.version = version
        self.created = created
    }
}

extension CatalogEntry {
    /// The `If-Match` of a removal. It changes with each version, and when the name is used again.
    package static func removalTag(created: WallTime, lastVersion: Int) -> String {
        "\"dataset/\(created)/\(lastVersion)\""
    }
}
