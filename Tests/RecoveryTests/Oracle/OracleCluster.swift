import Multiformats
import Pinset
import SeededRandom
import ShardPlanner
import ShardStorage

@testable import ClusterCore
@testable import Recovery

struct OracleFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

/// One server with four disks, which runs the production state, records, facts and recovery without
/// any I/O. A seed decides every step.
struct OracleCluster {
    static let day: UInt64 = 86_400_000
    static let firstSecret = "secret 0"

    /// Adds name no redundancy. Before cluster version 10, that gives them one replica.
    let usesDefaults: Bool
    var random: SeededGenerator
    var state = PinsetState()
    var now = LogTime(millisecondsSinceEpoch: 1_800_000_000_000)
    var directory: OracleHolder
    var disks: [OracleHolder]
    /// The file `cluster.secret` in the data directory.
    var keyring = (cluster: firstSecret, secret: firstSecret)
    var model = OracleModel()
    var trace: [String] = []

    var findingCount = 0
    var backups: [PinsetState] = []
    /// Earlier moments of the current epoch, oldest first.
    var moments: [(state: PinsetState, directory: OracleHolder, disks: [OracleHolder])] = []
    /// The holders that this process has filled with its records and facts.
    var filled: Set<PeerID> = []
    private var factsIndex = LogIndex.beforeFirst
    private var serial: UInt64 = 0

    /// - Parameter version: The first recovery activates the newest.
    init(seed: UInt64, version: Int, usesDefaults: Bool) throws {
        self.usesDefaults = usesDefaults
        random = SeededGenerator(seed: seed)
        directory = try OracleHolder(number: 0)
        disks = try (1...4).map(OracleHolder.init)
        let membership = membership(with: disks)
        try require(membership[0])
        try require(.activateVersion(version, members: [directory.id]))
        for command in membership.dropFirst() { try require(command) }
    }

    var isPending: Bool { state.isRecoveryPending }
    var epoch: Int { state.appliedIndex.epoch }
    var online: [OracleHolder] { disks.filter(\.isOnline) }

    func membership(with disks: [OracleHolder]) -> [Command] {
        let join = PeerJoin(
            peer: directory.id, name: "one", storageID: directory.storageID, capacityByteCount: 0)
        return [
            .joinPeer(join),
            .disk(.configure(directory.id, storesShards: false, failureDomain: .disk)),
        ] + disks.map(attachment)
    }

    func attachment(of disk: OracleHolder) -> Command {
        .disk(
            .attach(
                DiskJoin(
                    disk: disk.id, owner: directory.id, storageID: disk.storageID,
                    path: "/\(disk.storageID)", epoch: 1, capacityByteCount: 1 << 30)))
    }

    // MARK: Choices

    mutating func chance(_ percent: Int) -> Bool {
        Int.random(in: 0..<100, using: &random) < percent
    }

    mutating func pick<Item>(_ items: [Item]) -> Item? { items.randomElement(using: &random) }

    mutating func makeID() -> UploadID { UploadID(high: random.next() >> 2, low: random.next()) }

    mutating func makeCID() throws -> CID {
        try random.bytes(8).withUnsafeBytes {
            try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, $0)
        }
    }

    func later(days: UInt64) -> LogTime {
        LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + days * Self.day)
    }

    // MARK: Commands

    /// - Returns: Why the state has refused the command.
    @discardableResult
    mutating func apply(_ command: Command) -> Refusal? {
        serial += 1
        now = LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + 1000)
        let request = RequestID(proposerIndex: state.appliedIndex, high: 1, low: serial)
        let index = LogIndex(rawValue: state.appliedIndex.rawValue + 1)
        return state.apply(command, requestID: request, logTime: now, logIndex: index).0.refusal
    }

    mutating func require(_ command: Command) throws {
        if let refusal = apply(command) { throw OracleFailure("\(command): \(refusal)") }
    }

    /// Opens an upload and stores its only shard and its index; `nil` if the state refuses it.
    mutating func upload(_ options: UploadOptions, shards reused: [CID] = []) throws -> UploadID? {
        let id = makeID()
        guard apply(.openUpload(id, options)) == nil else { return nil }
        let isStored =
            try reused.isEmpty
            ? storeShard(of: id) != nil : apply(.reuseShards(id, from: 0, shards: reused)) == nil
        return try isStored && storeIndex(of: id, options.policy.forIndex) ? id : abort(id)
    }

    private mutating func storeIndex(of layer: UploadID, _ policy: AllocationPolicy) throws -> Bool
    {
        let id = makeID()
        var options = UploadOptions(
            name: "", policy: policy, shardLimitByteCount: nil, coordinator: directory.id)
        options.purpose = .index
        guard apply(.openUpload(id, options)) == nil else { return false }
        guard let file = try storeShard(of: id) else { return abort(id) != nil }
        try require(.attachIndex(id, layout: layer, shardCount: 1, descriptor: []))
        model.indexes[layer] = file
        trace.append("  stored \(layer)")
        return true
    }

    private mutating func storeShard(of id: UploadID) throws -> CID? {
        apply(.reserveShard(id, number: 0, byteCount: 50))
        guard let reservation = state.reservation(id, number: 0) else { return nil }
        let shard = ShardDescription(
            cid: try makeCID(), blockCount: 1, payloadByteCount: 5, fileByteCount: 50, depth: 1)
        var receipts: [Receipt] = []
        // The shard is too small for fragments, so a code stores it as replicas.
        let targets = reservation.peers.prefix(reservation.decision.policy.replicationMax)
        for index in disks.indices where targets.contains(disks[index].id) {
            disks[index].files[shard.cid] = 0
            receipts.append(
                Receipt(
                    peer: disks[index].id, storageID: disks[index].storageID, generation: 0,
                    fileByteCount: 50))
        }
        try require(.sealShard(id, number: 0, shard, receipts: receipts))
        return shard.cid
    }

    @discardableResult
    mutating func abort(_ id: UploadID) -> UploadID? {
        apply(.abortUpload(id, reason: ""))
        return nil
    }

    /// Whether an online disk has each shard of these layouts, stacks or layers.
    ///
    /// - Parameter besidesLosses: A shard that was lost on every disk counts if the layer's index is
    ///   readable, through which the files in its other shards can still be saved.
    func isReadable(_ ids: [UploadID], besidesLosses: Bool = false) -> Bool {
        ids.flatMap { state.holder($0)?.layers ?? [$0] }.allSatisfy { layer in
            let shards = state.shardCIDs(ofUpload: layer)
            return !shards.isEmpty
                && shards.allSatisfy {
                    isOnline($0) || besidesLosses && model.lost.contains($0) && hasIndex(layer)
                }
        }
    }

    func isReadable(_ claim: Claim, besidesLosses: Bool = false) -> Bool {
        state.storedRoot(claim.root).map {
            isReadable([$0.upload] + claim.attributeLayers, besidesLosses: besidesLosses)
        } ?? false
    }

    func hasIndex(_ layer: UploadID) -> Bool {
        guard let file = model.indexes[layer] else { return false }
        return state.recordedIndex(of: layer)?.files.map(\.cid) == [file] && isOnline(file)
    }

    private func isOnline(_ cid: CID) -> Bool {
        disks.contains {
            $0.isOnline && $0.files[cid] != nil && state.shard(cid)?.copy(on: $0.id) != nil
        }
    }

    // MARK: What the daemon writes and deletes

    mutating func synchronize() throws {
        _ = state.drainChanges()
        traceDrafts()
        try updateRecords()
        let changed = state.catalogFacts(changedAfter: factsIndex)
        let general =
            state.tokenEnds.map {
                TokenEnd(digest: $0.digest, end: $0.end).fact(at: state.appliedIndex)
            }
            + [
                ClusterFact(state).fact(at: state.appliedIndex),
                Fact(trustedTime: now, at: state.appliedIndex),
            ]
        func update(_ holder: inout OracleHolder, in state: PinsetState, isFirst: Bool) {
            let catalog = (isFirst ? nil : changed) ?? state.catalogFacts(above: 0, limit: .max)
            _ = holder.facts.update(with: general + catalog, isAfterGap: isFirst)
        }
        update(&directory, in: state, isFirst: filled.insert(directory.id).inserted)
        factsIndex = state.appliedIndex
        for index in disks.indices where disks[index].isOnline {
            let isFirst = filled.insert(disks[index].id).inserted
            disks[index].mirror(directory.records, isFirstPass: isFirst)
            update(&disks[index], in: state, isFirst: isFirst)
            if !isPending { try deleteDroppedFiles(on: index) }
        }
    }

    /// Notes the drafts when they have changed.
    mutating func traceDrafts() {
        let drafts = state.allDrafts.map {
            "\($0.id.dataset.rawValue)/\($0.id.name) \($0.writes.map(\.sequences))"
        }
        let line = "  drafts: \(drafts.joined(separator: ", "))"
        if trace.last(where: { $0.hasPrefix("  drafts:") }) != line { trace.append(line) }
    }

    /// Rewrites only what `RecordWriter` would, so that the other records keep their positions.
    private mutating func updateRecords() throws {
        var current: [UploadID: RootRecordFile] = [:]
        for id in state.recordIDs {
            guard let wanted = WantedRecord(id, in: state) else { continue }
            if let stored = directory.records[id], wanted.isSatisfied(by: RecordedUse(stored)) {
                current[id] = stored
            } else {
                current[id] = try RootRecordFile(id, in: state, on: directory.id)
            }
        }
        directory.records = current
    }

    private mutating func deleteDroppedFiles(on index: Int) throws {
        for drop in state.pendingDrops(of: disks[index].id) {
            disks[index].files[drop.shard] = nil
            try require(
                .confirmDropped(disks[index].id, shard: drop.shard, generation: drop.generation))
        }
    }
}
