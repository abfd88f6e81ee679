import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

/// A version 2 cluster whose shards are large enough to be erasure-coded. Every command passes
/// through its wire encoding.
struct DatasetCluster {
    var log = TestCluster(state: PinsetState())
    private var rows: [[UInt8]: StateRow] = [:]

    var state: PinsetState { log.state }

    /// Joins one peer per letter, each on its own host and in its own zone.
    init(peers: String, version: Int = ClusterVersion.newest) {
        log.join(peers.map(String.init), capacity: 1 << 40)
        log.run(.activateVersion(version, members: log.state.sortedPeers))
    }

    /// "3" for three replicas, "4+2" for an erasure code.
    static func redundancy(_ text: String) throws -> Redundancy {
        if let count = Int(text) { return .replicas(min: count, max: count) }
        return .erasure(try ErasureScheme(parsing: text))
    }

    static func shard(_ name: String) -> ShardDescription {
        TestCluster.shard(name, payload: 100_000, file: 101_000)
    }

    func record(_ shard: String) throws -> ShardRecord {
        try #require(state.shard(Names.cid(shard)))
    }

    /// The holders of a shard's replicas, then those of its fragments by number.
    func holders(_ shard: String) throws -> [PeerID] {
        state.files(of: try record(shard)).flatMap(\.copies).map(\.peer)
    }

    /// - Throws: The command's refusal.
    @discardableResult
    mutating func run(_ command: Command) throws -> Outcome {
        let decoded = try Command(decoding: command.encoded)
        #expect(decoded == command)
        let request = log.requestID()
        let outcome = log.run(decoded, as: request)
        #expect(state.settledAnswer(to: request) == outcome)
        if let refusal = outcome.refusal { throw refusal }
        return outcome
    }

    /// Checks the invariants, and that the saved rows restore the same state and derived indexes.
    mutating func check() throws {
        try #require(state.checkInvariants() == [])
        for change in log.state.drainChanges() {
            switch change {
            case .upsert(let row): rows[[row.table.rawValue] + row.key] = row
            case .delete(let table, let key): rows[[table.rawValue] + key] = nil
            }
        }
        let restored = try PinsetState(rows: rows.values)
        #expect(restored.digest() == state.digest())
        #expect(restored.manifests == state.manifests)
        #expect(restored.charge(ofOwner: "alice") == state.charge(ofOwner: "alice"))
        #expect(restored.placements.hasSameContent(as: state.placements))
        #expect(restored.layoutsNeedingIndex(limit: .max) == state.layoutsNeedingIndex(limit: .max))
        #expect(restored.layoutsWithDeadBlocks == state.layoutsWithDeadBlocks)
        #expect(restored.survey(offline: []) == state.survey(offline: []))
    }

    // MARK: - Uploads

    mutating func open(
        _ redundancy: Redundancy = .replicas(min: 1, max: 1), for purpose: UploadPurpose = .content,
        base: UploadID? = nil, allowed: [PeerID] = [], named name: String = "dataset"
    ) throws -> UploadID {
        let id = Names.upload("upload \(log.nextIndex)")
        var options = TestCluster.options(name)
        options.policy = try AllocationPolicy(redundancy, userAllocations: allowed)
        options.metadata = PinMetadata([PinMetadata.ownerKey: "alice"])
        options.purpose = purpose
        options.base = base
        try run(.openUpload(id, options))
        return id
    }

    mutating func fill(_ id: UploadID, _ shards: [String], reusing reused: [String] = []) throws {
        for (number, name) in shards.enumerated() {
            try run(.reserveShard(id, number: number, byteCount: 101_000))
            try seal(Self.shard(name), of: id, number: number)
        }
        if reused.isEmpty { return }
        try run(.reuseShards(id, from: shards.count, shards: reused.map(Names.cid)))
    }

    /// - Parameter count: How many of the reserved peers have stored their file.
    mutating func seal(_ shard: ShardDescription, of id: UploadID, number: Int, count: Int = .max)
        throws
    {
        let reservation = try #require(state.reservation(id, number: number))
        let peers = Array(reservation.peers.prefix(count))
        let form = reservation.decision.policy.redundancy.forShard(
            fileByteCount: shard.fileByteCount)
        guard let scheme = form.scheme else {
            try run(.sealShard(id, number: number, shard, receipts: log.receipts(peers, of: shard)))
            return
        }
        let code = state.newCode(scheme)
        let size = code.layout(shardByteCount: shard.fileByteCount).fileByteCount
        let suffix = code.format == .sha256Cells ? "" : " in format 2"
        let fragments = (0..<scheme.fragmentCount).map {
            TestCluster.shard("\(shard.cid) \(scheme) \($0)\(suffix)", file: size)
        }
        let receipts = zip(peers, reservation.fragmentNumbers).flatMap {
            log.receipts([$0], of: fragments[$1])
        }
        try run(
            .sealFragments(
                id, number: number,
                CodedShard(
                    shard: shard, fragments: fragments, format: code.format, receipts: receipts)))
    }

    mutating func commit(
        _ id: UploadID, as root: String, live: Int? = nil, hasExtraBlocks: Bool = false
    ) throws {
        let commit = try makeCommit(id, as: root, live: live, hasExtraBlocks: hasExtraBlocks)
        try run(.commitUpload(id, commit))
    }

    func makeCommit(
        _ id: UploadID, as root: String, live: Int? = nil, hasExtraBlocks: Bool = false
    ) throws -> UploadCommit {
        let cids = state.shardCIDs(ofUpload: id)
        var commit = UploadCommit(
            root: Names.cid(root), clusterDAG: try ListNode.root(of: cids), shardCount: cids.count,
            contentByteCount: 10)
        commit.liveByteCount = live
        commit.intent = AddIntent(
            isAdmin: true, setsReplicationMin: true, setsReplicationMax: true,
            hasOnlyReachableBlocks: !hasExtraBlocks)
        return commit
    }

    @discardableResult
    mutating func add(
        _ root: String, _ shards: [String], as redundancy: String = "1", base: UploadID? = nil,
        reusing reused: [String] = [], live: Int? = nil
    ) throws -> UploadID {
        let id = try open(Self.redundancy(redundancy), base: base)
        try fill(id, shards, reusing: reused)
        try commit(id, as: root, live: live)
        return id
    }

    @discardableResult
    mutating func index(_ layout: UploadID, in shard: String) throws -> UploadID {
        let id = try open(.replicas(min: 1, max: 3), for: .index)
        try fill(id, [shard])
        try run(.attachIndex(id, layout: layout, shardCount: 1, descriptor: [7]))
        return id
    }

    mutating func rewrite(_ layout: UploadID, into shards: [String], reusing reused: [String])
        throws -> LayoutSwitch
    {
        let policy = try #require(state.manifests[layout]?.policy)
        let id = try open(policy.redundancy, for: .compaction, base: layout)
        try fill(id, shards, reusing: reused)
        let all = shards + reused
        return LayoutSwitch(
            upload: id, clusterDAG: Names.clusterDAG(all), shardCount: all.count,
            liveByteCount: 100_000 * all.count)
    }

    mutating func convert(_ root: String, to redundancy: String) throws {
        var change = PinChange()
        change.erasure = try Self.redundancy(redundancy).scheme
        change.replicationMin = Int(redundancy)
        change.replicationMax = Int(redundancy)
        try run(.updatePin(Names.cid(root), change, by: .admin))
    }

    // MARK: - Failures and repair

    mutating func stop(_ peers: some Sequence<PeerID>) throws {
        for peer in peers { try run(.setPeerStatus(peer, .down(since: state.logTime))) }
    }

    mutating func corrupt(_ file: ShardRecord) throws {
        for copy in file.copies.prefix(1) {
            try run(
                .markDamaged(copy.peer, shard: file.description.cid, generation: copy.generation))
        }
    }

    mutating func repair(
        _ file: ShardDescription, _ kind: RepairRequest.Kind, on targets: [PeerID],
        cause: PlacementCause? = nil
    )
        throws
    {
        let id = Names.upload("repair \(log.nextIndex)")
        let request = RepairRequest(
            shard: file.cid, kind: kind, targets: targets, coordinator: targets[0], cause: cause)
        try run(.beginRepair(id, request))
        if case .encode = kind { return try seal(file, of: id, number: 0) }
        let receipts = log.receipts(state.reservation(id, number: 0)?.peers ?? [], of: file)
        try run(.finishRepair(id, receipts: receipts))
    }

    /// Performs the work that the state assigns until none is left, with stopped peers as lost.
    mutating func converge(afterEachStep inspect: (PinsetState) -> Void = { _ in }) throws {
        for _ in 0..<200 {
            let start = log.nextIndex
            for member in state.holders where member.isUp {
                try work(by: member.peer, lost: state.downPeers)
                inspect(state)
            }
            if log.nextIndex == start { return try check() }
        }
        Issue.record("repair does not converge")
    }

    private mutating func work(by peer: PeerID, lost: Set<PeerID>) throws {
        if let task = state.fragmentsToRebuild(by: peer, lost: lost, limit: 1).first {
            try repair(task.fragment, .copy, on: [peer])
        } else if let file = state.shardsToCopy(from: peer, lost: lost, limit: 1).first {
            try repair(file.description, .copy, on: state.peersForAnotherCopy(of: file, lost: lost))
        } else if let task = state.conversions(by: peer, lost: lost, limit: 1).first {
            let shard = task.shard.description
            switch task.step {
            case .encode(let scheme, let targets):
                try repair(shard, .encode(scheme, fragmentByteCount: 101_000), on: targets)
            case .decode: try repair(shard, .copy, on: [peer])
            case .retire(let code): try run(.retireForms(shard.cid, keeping: code))
            }
        } else if let copy = state.surplusCopies(toDropBy: peer, limit: 1).first {
            try run(.dropSurplus(copy.peer, shard: copy.shard, generation: copy.generation))
        } else if let copy = state.damagedCopies(toDropBy: peer, lost: lost, limit: 1).first {
            try run(.dropDamaged(copy.peer, shard: copy.shard, generation: copy.generation))
        } else if let move = state.relocation(by: peer, lost: lost),
            let file = state.shard(move.shard)
        {
            try repair(file.description, .move, on: [move.to])
        }
    }
}
