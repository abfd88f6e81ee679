/// What would make peers equally full, as `GET /balance` shows it.
package struct BalanceDocument: Equatable, Sendable, Codable {
    /// Most moves in one answer.
    package static let moveLimit = 1000

    /// The cluster makes these moves.
    package var isOn: Bool
    /// Bytes that every way to the same evenness has to move.
    package var leastBytes: UInt64
    /// The next moves in order: at most `moveLimit`, and one for each shard.
    package var moves: [Move]
    package var peers: [Peer]
    /// The same figures for each line of `GET /disks`; absent without disks.
    package var disks: [Peer]?
    /// What the weakest of the moved shards survives afterwards; absent without moves.
    package var toleratedFailures: ToleratedFailures?
    /// Present if further fragments of the same shards may move afterwards.
    package var hasFurtherRound: Bool?

    /// One copy on its way.
    package struct Move: Equatable, Sendable, Codable {
        package var shard: String
        package var from: String
        package var to: String
        package var bytes: UInt64
        /// IDs; absent for a data directory.
        package var fromDisk: String?
        package var toDisk: String?

        private enum CodingKeys: String, CodingKey {
            case shard, from, to, bytes
            case fromDisk = "from_disk"
            case toDisk = "to_disk"
        }

        package init(shard: String, from: String, to: String, bytes: UInt64) {
            self.shard = shard
            self.from = from
            self.to = to
            self.bytes = bytes
        }
    }

    /// How full a peer is, now and after these moves.
    package struct Peer: Equatable, Sendable, Codable {
        package var id: String
        package var name: String
        package var capacityBytes: UInt64
        package var bytesBefore: UInt64
        package var bytesAfter: UInt64
        /// `down` or `draining` if it takes no part. Releases up to 0.8.0 omit it.
        package var state: String?

        private enum CodingKeys: String, CodingKey {
            case id, name, state
            case capacityBytes = "capacity_bytes"
            case bytesBefore = "bytes_before"
            case bytesAfter = "bytes_after"
        }

        package init(
            id: String, name: String, capacityBytes: UInt64, bytesBefore: UInt64,
            bytesAfter: UInt64
        ) {
            self.id = id
            self.name = name
            self.capacityBytes = capacityBytes
            self.bytesBefore = bytesBefore
            self.bytesAfter = bytesAfter
        }
    }

    private enum CodingKeys: String, CodingKey {
        case moves, peers, disks
        case isOn = "on"
        case hasFurtherRound = "further_round"
        case leastBytes = "least_bytes"
        case toleratedFailures = "tolerated_failures"
    }

    package init(isOn: Bool, leastBytes: UInt64, moves: [Move], peers: [Peer]) {
        self.isOn = isOn
        self.leastBytes = leastBytes
        self.moves = moves
        self.peers = peers
    }
}
