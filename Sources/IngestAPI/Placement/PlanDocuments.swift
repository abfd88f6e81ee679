/// The body of `POST /plans`: shards that somebody would like to add.
package struct PlanRequest: Equatable, Sendable, Codable {
    /// The length of each shard's file, in order.
    package var fileBytes: [UInt64]
    /// Asks what would fit after this change, which may be empty, and after a rebalance.
    package var change: ClusterChange?

    private enum CodingKeys: String, CodingKey {
        case change
        case fileBytes = "file_bytes"
    }

    package init(fileBytes: [UInt64]) {
        self.fileBytes = fileBytes
    }
}

/// The answer: where each of them would go if they were all there were. Nothing is reserved.
package struct PlanAnswer: Equatable, Sendable, Codable {
    /// IDs of the peers of each shard, in order.
    package var shards: [[String]]
    /// IDs of the disks of each shard, as in `GET /disks`; absent without disks.
    package var disks: [[String]]?
    /// The erasure code of each shard, or `nil` for one that is small enough for replicas. Absent
    /// without a code.
    package var erasure: [String?]?
    /// The shard size limit that an upload would get, or 0 for none. Releases up to 0.3.0 omit it.
    package var shardSize: UInt64?
    /// What fits before these shards. Releases up to 0.7.0 omit it and the following fields.
    package var capacity: CapacityDocument?
    /// The minimum over the shards.
    package var toleratedFailures: ToleratedFailures?
    /// The shards that would survive less than usual, because a server is full.
    package var weakerShards: Int?
    /// Absent for a token that may not see the cluster.
    package var servers: [ServerUse]?
    /// What the quota of the token's owner leaves; absent without one.
    package var quotaLeftBytes: Int?

    private enum CodingKeys: String, CodingKey {
        case shards, disks, erasure, capacity, servers
        case quotaLeftBytes = "quota_left_bytes"
        case toleratedFailures = "tolerated_failures"
        case weakerShards = "weaker_shards"
        case shardSize = "shard_size"
    }

    package init(shards: [[String]]) {
        self.shards = shards
    }
}

/// The raw space of a server's disks that take new files.
package struct ServerUse: Equatable, Sendable, Codable {
    package let name: String
    package var disks = 0
    package var capacityBytes = 0
    /// Includes reservations.
    package var usedBytes = 0
    /// What the planned shards would add.
    package var addedBytes = 0
    /// Releases up to 0.8.0 omit this and the following fields.
    package var zone: String?
    /// Present if the plan adds the server.
    package var isNew: Bool?
    /// The disks that the other figures omit.
    package var downDisks: Int?
    package var drainingDisks: Int?

    private enum CodingKeys: String, CodingKey {
        case name, disks, zone
        case isNew = "new"
        case downDisks = "down_disks"
        case drainingDisks = "draining_disks"
        case capacityBytes = "capacity_bytes"
        case usedBytes = "used_bytes"
        case addedBytes = "added_bytes"
    }

    package init(name: String) { self.name = name }
}

/// Hardware that a plan assumes to be added or removed.
package struct ClusterChange: Equatable, Sendable, Codable {
    package struct Disks: Equatable, Sendable, Codable {
        /// A new or an existing server.
        package let server: String
        package let count: Int
        /// The capacity of each disk.
        package let bytes: Int
        /// Of a new server.
        package let zone: String?

        /// Parses `four=12x24TB`, `four=24TB` or `four=12x24TB@east`.
        package init?(parsing text: String) {
            let sides = text.split(separator: "=", maxSplits: 1)
            guard sides.count == 2 else { return nil }
            let placed = sides[1].split(
                separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
            let factors = placed[0].split(omittingEmptySubsequences: false) { "xX×".contains($0) }
            guard factors.count <= 2,
                let count = factors.count == 2 ? Int(TextFile.trimmed(String(factors[0]))) : 1,
                let bytes = ByteSize.parse(String(factors[factors.count - 1])), count > 0,
                bytes > 0, placed.last != ""
            else { return nil }
            server = TextFile.trimmed(String(sides[0]))
            self.count = count
            self.bytes = bytes
            zone = placed.count == 2 ? TextFile.trimmed(String(placed[1])) : nil
        }
    }

    package let add: [Disks]?
    /// Servers, peers, or disks as `PEER:PATH`.
    package let without: [String]?

    package init(add: [Disks] = [], without: [String] = []) {
        self.add = add
        self.without = without
    }
}
