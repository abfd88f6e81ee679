/// One pinned root with its sizes, redundancy and health, as `GET /datasets` lists it.
package struct DatasetDocument: Equatable, Sendable, Codable {
    package var root: String
    package var name: String
    /// The owner's ID, which is that of its first token, and its name if it has one.
    package var owner: String?
    package var ownerName: String?
    /// The number and tags of the version that is shown. Absent for a plain pin, and before cluster
    /// version 3.
    package var version: Int?
    package var tags: [String]?
    package var created: WallTime
    package var expireAt: WallTime?
    /// Bytes of file content.
    package var logicalBytes: UInt64 = 0
    /// Block bytes in the root's shards, before replication or parity.
    package var storedBytes: UInt64 = 0
    /// What `storedBytes` would be without compression; absent unless a shard is compressed.
    package var uncompressedBytes: UInt64?
    /// The part of `storedBytes` in shards that no other root uses.
    package var uniqueBytes: UInt64 = 0
    /// `nil` if the files have not been counted.
    package var files: UInt64?
    package var redundancy: RedundancyDocument
    /// What is in effect instead for shards that others use too; `nil` if there is no difference.
    package var sharedRedundancy: [RedundancyDocument]?
    /// `healthy`, `degraded` or `unavailable`.
    package var health: String
    package var shards: HealthReport.ShardCounts
    /// The number of shards with a replica or fragment on each peer, by peer ID.
    package var shardsByPeer: [String: Int] = [:]
    /// Shards that are still being converted to `redundancy`.
    package var convertingShards = 0
    /// Shards that compaction has yet to compress or decompress; `nil` if there are none.
    package var pendingCompressionShards: Int?
    /// `nil` while the root is unavailable.
    package var toleratedFailures: ToleratedFailures?
    /// The oldest verification of its shard files, by a scrub or by their write. Absent in lists,
    /// and if it is unknown.
    package var verifiedAt: WallTime?
    /// False if the root is tagged, or also belongs to another dataset, pin or owner.
    package var isPrunable = true

    private enum CodingKeys: String, CodingKey {
        case root, name, owner, version, tags, created, files, redundancy, health, shards
        case ownerName = "owner_name"
        case sharedRedundancy = "shared_redundancy"
        case expireAt = "expire_at"
        case logicalBytes = "logical_bytes"
        case storedBytes = "stored_bytes"
        case uncompressedBytes = "uncompressed_bytes"
        case uniqueBytes = "unique_bytes"
        case convertingShards = "converting_shards"
        case pendingCompressionShards = "pending_compression_shards"
        case shardsByPeer = "shards_by_peer"
        case toleratedFailures = "tolerated_failures"
        case verifiedAt = "verified_at"
        case isPrunable = "prunable"
    }

    package init(
        root: String, name: String, created: WallTime, redundancy: RedundancyDocument,
        health: String, shards: HealthReport.ShardCounts
    ) {
        self.root = root
        self.name = name
        self.created = created
        self.redundancy = redundancy
        self.health = health
        self.shards = shards
    }
}

/// The redundancy that a pin requests: an erasure code or replication factors.
package struct RedundancyDocument: Equatable, Sendable, Codable, CustomStringConvertible {
    /// Data and parity fragments, such as `4+2`.
    package var erasure: String?
    /// -1 for every peer.
    package var replicasMin: Int?
    package var replicasMax: Int?

    private enum CodingKeys: String, CodingKey {
        case erasure
        case replicasMin = "replicas_min"
        case replicasMax = "replicas_max"
    }

    package init(erasure: String) { self.erasure = erasure }

    package init(replicasMin: Int, replicasMax: Int) {
        self.replicasMin = replicasMin
        self.replicasMax = replicasMax
    }

    /// `erasure code 4+2` or `2 replicas`.
    package var phrase: String {
        if let erasure { return "erasure code \(erasure)" }
        if replicasMax ?? 0 < 0 { return "a replica on every server" }
        return replicasMax == 1 ? "1 replica" : "\(description) replicas"
    }

    /// The phrase for a redundancy that the cluster has chosen.
    package var automaticPhrase: String { "\(phrase) (automatic)" }

    /// `4+2`, `2`, `2-3` or `all`.
    package var description: String {
        guard let replicasMin, let replicasMax else { return erasure ?? "-" }
        if replicasMax < 0 { return "all" }
        return replicasMin == replicasMax ? "\(replicasMin)" : "\(replicasMin)-\(replicasMax)"
    }
}

/// How many more hosts, zones or disks can fail in the worst case while all data stays readable.
package struct ToleratedFailures: Equatable, Sendable, Codable, CustomStringConvertible {
    package var hosts: Int
    package var zones: Int
    /// Absent if peers have only data directories.
    package var disks: Int?

    package init(hosts: Int, zones: Int, disks: Int? = nil) {
        self.hosts = hosts
        self.zones = zones
        self.disks = disks
    }

    /// `1 server or 2 disks`, or `no failure`.
    package var phrase: String {
        let parts = [(zones, "zone"), (hosts, "server"), (disks ?? 0, "disk")].filter { $0.0 > 0 }
        return parts.isEmpty
            ? "no failure" : parts.map { $0.counting($1) }.joined(separator: " or ")
    }

    package var description: String {
        (disks.map { "\($0.counting("disk failure")), " } ?? "")
            + "\(hosts.counting("host failure")), \(zones.counting("zone failure"))"
    }
}
