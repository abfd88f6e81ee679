import Multiformats
import ShardPlanner

/// What the coordinator says of a sealed shard.
package struct ShardDescription: Equatable, Sendable {
    /// CID of the shard's list node.
    package var cid: CID
    package var blockCount: Int
    /// Sum of the block sizes.
    package var payloadByteCount: Int
    /// Length of the shard file: frames and index included.
    package var fileByteCount: Int
    /// Levels of list nodes: 1 or 2.
    package var depth: Int
    /// For a compressed shard, the sum of its blocks' sizes as stored. Needs cluster version 4.
    package var compressedByteCount: Int?

    package init(
        cid: CID, blockCount: Int, payloadByteCount: Int, fileByteCount: Int, depth: Int,
        compressedByteCount: Int? = nil
    ) {
        self.cid = cid
        self.blockCount = blockCount
        self.payloadByteCount = payloadByteCount
        self.fileByteCount = fileByteCount
        self.depth = depth
        self.compressedByteCount = compressedByteCount
    }

    package var isCompressed: Bool { compressedByteCount != nil }
    /// What the blocks take in the file.
    package var storedByteCount: Int { compressedByteCount ?? payloadByteCount }
}

/// A peer's proof that a shard is on its disk, as far as the state needs it.
package struct Receipt: Equatable, Sendable {
    package var peer: PeerID
    package var storageID: StorageID
    /// `PinsetState.generation(ofShard:on:)` when the peer began to store the copy.
    package var generation: Int
    package var fileByteCount: Int

    package init(peer: PeerID, storageID: StorageID, generation: Int, fileByteCount: Int) {
        self.peer = peer
        self.storageID = storageID
        self.generation = generation
        self.fileByteCount = fileByteCount
    }
}

/// One copy of a shard on a peer's disk.
package struct ShardCopy: Equatable, Sendable {
    package var peer: PeerID
    /// That of its receipt: the number of the last drop before it was stored, 0 for none.
    package var generation: Int
    package var fileByteCount: Int
    /// The generation of a file that may take its place, once its peer has found this one damaged or gone; `nil`
    /// while it is good.
    package var replacementGeneration: Int?

    package var isGood: Bool { replacementGeneration == nil }
}

/// Where an upload's shard may go, until it is sealed.
package struct Reservation: Equatable, Sendable {
    /// File bytes promised on each peer.
    package var byteCount: Int
    /// Peers in the order chosen.
    package var peers: [PeerID]
    /// Rises with every change of the peers; a transfer for an older one is refused.
    package var allocationVersion: Int
    package var decision: KeptDecision
    /// The fragment that each of `peers` stores; empty for replicas.
    package var fragmentNumbers: [Int] = []
}

/// What the state remembers of a placement, enough to replay it from the archived log.
package struct KeptDecision: Equatable, Sendable {
    /// The command that caused it; the state just before it is the input.
    package var logIndex: LogIndex
    package var logTime: LogTime
    package var upload: UploadID
    package var shardNumber: Int
    package var shardByteCount: Int
    package var policy: AllocationPolicy
    package var keeping: [PeerID]
    package var excluding: [PeerID]
    package var chosen: [PeerID]
    package var counts: VerdictCounts
    package var inputDigest: [UInt8]
    package var rulesVersion: Int
    /// `nil` for a client's upload, and before cluster version 3.
    package var cause: PlacementCause?
}

/// A sealed shard and its copies.
package struct ShardRecord: Equatable, Sendable {
    package var description: ShardDescription
    /// By peer ID.
    package var copies: [ShardCopy]
    /// The strictest redundancy among the shard's users. A fragment has one replica.
    package var redundancy: Redundancy
    private var link: CodingLink?
    /// The shard's entry in `PlacementIndex`; `nil` for a fragment, and while a command changes the
    /// shard.
    var group: PlacementIndex.GroupID?
    private(set) var storedDecision: StoredDecision
    /// The uploads (open, or committed and still the content of a root) that use the shard.
    /// Derived from their entries, not saved.
    package internal(set) var uses: [ShardUse] = []

    init(
        description: ShardDescription, copies: [ShardCopy], redundancy: Redundancy,
        decision: KeptDecision
    ) {
        self.init(
            description: description, copies: copies, redundancy: redundancy,
            stored: .plain(decision))
    }

    init(
        description: ShardDescription, copies: [ShardCopy], redundancy: Redundancy,
        stored decision: StoredDecision
    ) {
        self.description = description
        self.copies = copies
        self.redundancy = redundancy
        storedDecision = decision
    }

    package var replicationMin: Int { redundancy.minimumFactor }
    package var replicationMax: Int { redundancy.maximumFactor }

    /// The shard's erasure-coded forms. Replicas and several forms coexist only during a conversion.
    package internal(set) var codings: [ShardCoding] {
        get { if case .coded(let codings) = link { codings } else { [] } }
        set { link = newValue.isEmpty ? nil : .coded(newValue) }
    }

    /// Set if this file is a fragment of another shard. It then has no `uses` of its own.
    package internal(set) var fragmentOf: FragmentPosition? {
        get { if case .fragment(let position) = link { position } else { nil } }
        set { link = newValue.map(CodingLink.fragment) }
    }

    package static func == (left: ShardRecord, right: ShardRecord) -> Bool {
        left.description == right.description && left.copies == right.copies
            && left.redundancy == right.redundancy && left.link == right.link
            && left.storedDecision == right.storedDecision && Set(left.uses) == Set(right.uses)
    }

    func coding(_ code: FragmentCode) -> ShardCoding? { codings.first { $0.code == code } }

    /// The codings of one scheme, oldest first. They differ in their format.
    func codings(of scheme: ErasureScheme) -> [ShardCoding] {
        codings.filter { $0.scheme == scheme }
    }

    func hasGoodCopy(outside peers: Set<PeerID>) -> Bool {
        copies.contains { $0.isGood && !peers.contains($0.peer) }
    }

    /// The decision that placed the newest copies.
    package var decision: KeptDecision {
        get { storedDecision.decision }
        set { storedDecision = .plain(newValue) }
    }

    /// The copy that a peer holds, if it does.
    package func copy(on peer: PeerID) -> ShardCopy? { copies.first { $0.peer == peer } }

    /// Whether a peer holds a copy that is not known to be damaged.
    package func hasGoodCopy(on peer: PeerID) -> Bool { copy(on: peer)?.isGood == true }
}

/// Indirect, so that it adds one word to the record of a replicated shard.
private indirect enum CodingLink: Equatable, Sendable {
    case coded([ShardCoding])
    case fragment(FragmentPosition)
}

/// The place of a shard in an upload.
package struct ShardUse: Hashable, Sendable {
    package var upload: UploadID
    package var number: Int
}

/// A dropped copy. It stays known until no receipt from before it can come any more.
package struct DropRecord: Equatable, Sendable {
    /// A dropped file that may still be on the peer's disk.
    package struct Pending: Equatable, Sendable {
        package var generation: Int
        package var fileByteCount: Int
    }

    /// Number of the last drop. Drops are numbered through the whole state.
    package var generation = 0
    /// Of the last drop or, from cluster version 4 on, the last confirmation.
    package var logIndex = LogIndex.beforeFirst
    /// Not confirmed yet, oldest first.
    package var pending: [Pending] = []

    mutating func add(_ drop: Pending, at index: LogIndex) {
        generation = drop.generation
        logIndex = index
        pending.append(drop)
    }
}
