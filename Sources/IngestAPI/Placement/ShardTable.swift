/// The shards of a root in order, as `GET /shards/{root}` shows them.
package struct ShardTable: Equatable, Sendable, Codable {
    package var root: String
    package var clusterDAG: String
    package var name: String
    package var replicationFactorMin: Int
    package var replicationFactorMax: Int
    package var shards: [Shard]
    /// `healthy`, `degraded` or `unavailable`; absent in responses of older daemons.
    package var health: String?
    /// Readable replicas that a shard needs to be healthy; absent in responses of older daemons.
    package var requiredReplicas: Int?
    /// The pin's erasure code, such as `4+2`; omitted for a replicated pin.
    package var erasure: String?
    /// The root's number of shards, of which `shards` may be a range.
    package var shardCount: Int?
    /// Set if some owners of the root use other shards.
    package var hasOtherLayouts: Bool?
    package var toleratedFailures: ToleratedFailures?

    package struct Shard: Equatable, Sendable, Codable {
        /// From 0.
        package var number: Int
        package var cid: String
        package var blocks: UInt64
        /// Sum of the block sizes.
        package var payloadBytes: UInt64
        /// Length of the shard's file.
        package var fileBytes: UInt64
        /// The holders of replicas, then those of fragments.
        package var peers: [Copy]
        /// Absent in responses of older daemons.
        package var state: Copies?
        /// The code of the shard's fragments, if it has any.
        package var erasure: String?
        /// Present only if true. It is no value of `state`, because released clients reject new ones.
        package var isMisplaced: Bool?
        /// What the blocks take in the file; absent for a plain shard.
        package var compressedBytes: UInt64?

        private enum CodingKeys: String, CodingKey {
            case number, cid, blocks, peers, state, erasure
            case isMisplaced = "misplaced"
            case payloadBytes = "payload_bytes"
            case compressedBytes = "compressed_bytes"
            case fileBytes = "file_bytes"
        }

        package init(
            number: Int, cid: String, blocks: UInt64, payloadBytes: UInt64, fileBytes: UInt64,
            peers: [Copy]
        ) {
            self.number = number
            self.cid = cid
            self.blocks = blocks
            self.payloadBytes = payloadBytes
            self.fileBytes = fileBytes
            self.peers = peers
        }
    }

    /// One peer's copy of a shard.
    package struct Copy: Equatable, Sendable, Codable {
        package var id: String
        package var name: String
        /// `stored`, `lost` while its peer is not up, or `damaged` once that has found it so.
        package var state: String
        /// The fragment's number, from 0 with data before parity; `nil` for a replica.
        package var fragment: Int?
        /// The CID that names the fragment's file.
        package var file: String?
        /// Absent if the file is in the peer's data directory.
        package var disk: DiskReference?

        package init(id: String, name: String, state: String) {
            self.id = id
            self.name = name
            self.state = state
        }
    }

    /// What a shard has of the copies that were asked for.
    package enum Copies: String, Sendable, Codable {
        /// None of them can be read now.
        case none = "unavailable"
        case tooFew = "under_replicated"
        case asWanted = "healthy"
        case tooMany = "over_replicated"
    }

    /// What each shard has of the copies that were asked for.
    ///
    /// - Parameter peerCount: Members, for copies on all of them.
    package func copies(peerCount: Int) -> [Copies] {
        let (least, most) = (
            requiredReplicas ?? wanted(replicationFactorMin, peerCount),
            wanted(replicationFactorMax, peerCount)
        )
        return shards.map { shard -> Copies in
            if let state = shard.state { return state }
            let count = shard.peers.count { $0.state == "stored" }
            return count == 0
                ? .none : count < least ? .tooFew : count > most ? .tooMany : .asWanted
        }
    }

    private func wanted(_ factor: Int, _ peerCount: Int) -> Int { factor < 0 ? peerCount : factor }

    private enum CodingKeys: String, CodingKey {
        case root, name, shards, health, erasure
        case shardCount = "shard_count"
        case hasOtherLayouts = "other_layouts"
        case toleratedFailures = "tolerated_failures"
        case requiredReplicas = "required_replicas"
        case clusterDAG = "cluster_dag"
        case replicationFactorMin = "replication_factor_min"
        case replicationFactorMax = "replication_factor_max"
    }

    package init(
        root: String, clusterDAG: String, name: String, replicationFactorMin: Int,
        replicationFactorMax: Int, shards: [Shard]
    ) {
        self.root = root
        self.clusterDAG = clusterDAG
        self.name = name
        self.replicationFactorMin = replicationFactorMin
        self.replicationFactorMax = replicationFactorMax
        self.shards = shards
    }
}

/// Why a shard is where it is, as `GET /shards/{cid}/why` shows it: the decision of placement,
/// replayed from the log.
package struct ShardWhy: Equatable, Sendable, Codable {
    package var shard: String
    package var upload: String
    package var number: Int
    /// The place of the decision in the log.
    package var logIndex: UInt64
    package var decidedAt: WallTime
    package var rulesVersion: Int
    /// Bytes the decision was made for.
    package var neededBytes: UInt64
    package var chosen: [String]
    /// One for each peer.
    package var verdicts: [PeerVerdict]
    /// The IDs of the chosen disks, as in `GET /disks`. Like `diskVerdicts`, absent without disks.
    package var chosenDisks: [String]?
    /// One for each disk, and for each data directory that stores shards.
    package var diskVerdicts: [PeerVerdict]?
    /// SHA-256 over what was decided upon, in hexadecimal: equal digests, equal decisions.
    package var inputDigest: String
    /// Whether the archived log leads to the same decision again; `nil` when that was not asked.
    package var isReplayedEqually: Bool?
    /// Why the shard would get no peers now; `nil` where it would.
    package var refusal: String?
    /// The current replicas, which may differ from `chosen`; absent in responses of older daemons.
    package var holders: [ShardTable.Copy]?
    /// Why `verdicts` is empty; `nil` if the decision was reconstructed.
    package var historyError: String?
    /// The code of the shard's fragments, if it has any.
    package var erasure: String?
    /// Of the current holders; `nil` while the shard is unavailable.
    package var toleratedFailures: ToleratedFailures?
    /// The background job that made the decision; `nil` for an upload, or if it was not recorded.
    package var cause: Cause?
    /// The limits that apply to the shard's files, in a sentence. Releases up to 0.7.0 omit it.
    package var rule: String?
    /// Present only if true.
    package var misplaced: Bool?

    package struct Cause: Equatable, Sendable, Codable {
        /// Such as `repair`, `drain` or `rebalance`.
        package var kind: String
        /// The ID of the peer whose file the new one replaces.
        package var from: String?
        package var fromDisk: DiskReference?
        /// A sentence for people.
        package var message: String

        private enum CodingKeys: String, CodingKey {
            case kind, from, message
            case fromDisk = "from_disk"
        }

        package init(kind: String, from: String?, message: String) {
            self.kind = kind
            self.from = from
            self.message = message
        }
    }

    package struct PeerVerdict: Equatable, Sendable, Codable {
        package var id: String
        package var name: String
        package var isChosen: Bool
        /// A sentence for people.
        package var verdict: String
        package var disk: DiskReference?

        private enum CodingKeys: String, CodingKey {
            case id, name, verdict, disk
            case isChosen = "chosen"
        }

        package init(id: String, name: String, isChosen: Bool, verdict: String) {
            self.id = id
            self.name = name
            self.isChosen = isChosen
            self.verdict = verdict
        }
    }

    private enum CodingKeys: String, CodingKey {
        case shard, upload, number, chosen, verdicts, refusal, holders, erasure, cause, rule,
            misplaced
        case toleratedFailures = "tolerated_failures"
        case chosenDisks = "chosen_disks"
        case diskVerdicts = "disk_verdicts"
        case historyError = "history_error"
        case logIndex = "log_index"
        case decidedAt = "decided_at"
        case rulesVersion = "rules_version"
        case neededBytes = "needed_bytes"
        case isReplayedEqually = "replayed_equally"
        case inputDigest = "input_digest"
    }

    package init(
        shard: String, upload: String, number: Int, logIndex: UInt64, decidedAt: WallTime,
        rulesVersion: Int, neededBytes: UInt64, chosen: [String], verdicts: [PeerVerdict],
        inputDigest: String, isReplayedEqually: Bool? = nil, refusal: String? = nil
    ) {
        self.shard = shard
        self.upload = upload
        self.number = number
        self.logIndex = logIndex
        self.decidedAt = decidedAt
        self.rulesVersion = rulesVersion
        self.neededBytes = neededBytes
        self.chosen = chosen
        self.verdicts = verdicts
        self.inputDigest = inputDigest
        self.isReplayedEqually = isReplayedEqually
        self.refusal = refusal
    }
}
