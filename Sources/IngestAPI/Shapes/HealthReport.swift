/// The response of `GET /health/report`: the cluster as the responding peer observes it.
package struct HealthReport: Equatable, Sendable, Codable {
    /// `healthy`, `degraded` or `unavailable`: the worst severity among the issues.
    package var health: String
    /// Whether the peer can commit writes. Always true for a standalone daemon.
    package var quorum: Bool
    /// The active version of the replicated state.
    package var clusterVersion: Int
    /// Worst first.
    package var issues: [Issue]
    /// Risks that follow from the chosen deployment. They do not affect `health`.
    package var notes: [String]
    /// Number of roots by health.
    package var roots: [String: Int]
    /// Number of drafts by health; absent in responses of older daemons.
    package var drafts: [String: Int]?
    package var shards: ShardCounts
    /// Whether each voter's etcd member works, by peer ID; `nil` if unknown or not peer-managed.
    package var voters: [String: Bool]?
    /// Unlike `shards`, includes uploads and restorable roots.
    package var distinctShards: Int?
    /// Shards that are stored as fragments.
    package var codedShards: Int?
    /// The minimum over all readable shards; `nil` if there are none.
    package var toleratedFailures: ToleratedFailures?
    /// Number of disks by their state in `GET /disks`; absent if peers have only data directories.
    package var disks: [String: Int]?
    /// Absent if repair and drains have nothing to write.
    package var repair: RepairDocument?
    /// Releases up to 0.4.0 omit it.
    package var summary: HealthSummary?
    /// Present while rebalancing is enabled.
    package var rebalancing: Bool?
    /// With this peer's default redundancy. Releases up to 0.7.0 omit it.
    package var capacity: CapacityDocument?
    /// This peer's default redundancy, if that is automatic. Absent before cluster version 10.
    package var automaticRedundancy: RedundancyDocument?
    /// Present if the report covers only uploads, and the datasets that a restricted token may see.
    package var isRestricted: Bool?

    private enum CodingKeys: String, CodingKey {
        case health, quorum, issues, notes, roots, drafts, shards, voters, disks, repair, summary,
            rebalancing, capacity
        case isRestricted = "restricted"
        case automaticRedundancy = "automatic_redundancy"
        case clusterVersion = "cluster_version"
        case distinctShards = "distinct_shards"
        case codedShards = "erasure_coded_shards"
        case toleratedFailures = "tolerated_failures"
    }

    package init(
        health: String, quorum: Bool, clusterVersion: Int, issues: [Issue], notes: [String],
        roots: [String: Int],
        shards: ShardCounts, voters: [String: Bool]?
    ) {
        self.health = health
        self.quorum = quorum
        self.clusterVersion = clusterVersion
        self.issues = issues
        self.notes = notes
        self.roots = roots
        self.shards = shards
        self.voters = voters
    }

    package struct Issue: Equatable, Sendable, Codable {
        /// A stable identifier, such as `no_quorum`.
        package var code: String
        /// `degraded` or `unavailable`.
        package var severity: String
        package var message: String
        package var remedy: String
        /// IDs of the affected peers.
        package var peers: [String]
        /// The affected disks of those peers; absent if there is none.
        package var disks: [DiskReference]?
        /// Up to 100 affected roots.
        package var roots: [NamedRoot]
        /// Up to 100 affected drafts, as `DRAFT of DATASET`; absent if there is none.
        package var drafts: [String]?

        package init(
            code: String, severity: String, message: String, remedy: String, peers: [String] = [],
            roots: [NamedRoot] = []
        ) {
            self.code = code
            self.severity = severity
            self.message = message
            self.remedy = remedy
            self.peers = peers
            self.roots = roots
        }
    }

    /// A shard that several roots or drafts share counts once.
    package struct ShardCounts: Equatable, Sendable, Codable {
        package var total: Int
        package var unavailable: Int
        /// Excludes unavailable shards.
        package var underReplicated: Int
        package var overReplicated: Int
        /// Excludes under-replicated shards. Omitted if there are none.
        package var misplaced: Int?

        private enum CodingKeys: String, CodingKey {
            case total, unavailable, misplaced
            case underReplicated = "under_replicated"
            case overReplicated = "over_replicated"
        }

        package init(total: Int, unavailable: Int, underReplicated: Int, overReplicated: Int) {
            self.total = total
            self.unavailable = unavailable
            self.underReplicated = underReplicated
            self.overReplicated = overReplicated
        }
    }
}

/// What repair and drains still have to write, in the whole cluster.
package struct RepairDocument: Equatable, Sendable, Codable {
    package var files: Int
    package var bytes: Int
    /// The recent average. Both are absent while nothing moves, or if a drain cannot finish.
    package var bytesPerSecond: Int?
    package var remainingSeconds: Int?

    private enum CodingKeys: String, CodingKey {
        case files, bytes
        case bytesPerSecond = "bytes_per_second"
        case remainingSeconds = "remaining_seconds"
    }

    package init(files: Int, bytes: Int, bytesPerSecond: Int?, remainingSeconds: Int?) {
        self.files = files
        self.bytes = bytes
        self.bytesPerSecond = bytesPerSecond
        self.remainingSeconds = remainingSeconds
    }
}

/// A root as diagnostics refer to it. Named roots sort first.
package struct NamedRoot: Comparable, Sendable, Codable, CustomStringConvertible {
    package var cid: String
    /// Empty for an unnamed root.
    package var name: String

    package init(cid: String, name: String) {
        self.cid = cid
        self.name = name
    }

    package var description: String { name.isEmpty ? cid : "\(cid) (\(name))" }

    package static func < (left: NamedRoot, right: NamedRoot) -> Bool {
        guard left.name.isEmpty == right.name.isEmpty else { return right.name.isEmpty }
        return (left.name, left.cid) < (right.name, right.cid)
    }

    /// The first `limit` roots, followed by the number of omitted ones.
    package static func list(_ roots: [NamedRoot], limit: Int) -> String {
        roots.prefix(limit).map(\.description).joined(separator: ", ")
            + (roots.count > limit ? " and \(roots.count - limit) more" : "")
    }
}
