import Multiformats
import Pinset
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore
@testable import PeerRuntime
@testable import StorageTestSupport

/// A cluster whose files exist only in the state. Every transfer succeeds unless a test intervenes.
struct RepairScenario {
    typealias Action = RepairWorkflow.Action

    static let gracePeriod = Duration.seconds(300)

    let peers: [PeerID]
    var state = PinsetState()
    /// What the commands so far have changed.
    var changes = ChangeSet()
    var actions: [Action] = []
    /// The number of actions after which the acting peer crashes and restarts.
    var crashPoint: Int?
    var intervention: (Action) -> RepairWorkflow.Event? = { _ in nil }
    /// The lowest strength that any data shard had after any action.
    private(set) var leastStrength = Int.max
    var checksStrength = true
    /// Holders whose first job never ends.
    var stuck: Set<PeerID> = []
    /// The most holders of one peer that worked concurrently.
    private(set) var mostBusyCount = 0
    private(set) var workflows: [PeerID: RepairWorkflow] = [:]
    private var now = Duration.zero

    /// - Parameter hosts: The host labels of the first peers.
    init(peerCount: Int, hosts: [String] = [], version: Int = ClusterVersion.newest) throws {
        peers = try (1...peerCount).map {
            try PeerID(publicKey: [UInt8](repeating: UInt8($0), count: 32))
        }
        for (number, peer) in peers.enumerated() {
            let join = PeerJoin(
                peer: peer, name: "\(peer)", host: hosts.dropFirst(number).first,
                storageID: Self.storageID(of: peer), capacityByteCount: 1 << 30)
            try apply(.joinPeer(join))
        }
        if version > 1 { try apply(.activateVersion(version, members: peers)) }
    }

    var startedJobs: [RepairJob] {
        actions.compactMap { if case .report(.started(let job)) = $0 { job } else { nil } }
    }

    @discardableResult
    mutating func apply(_ command: Command) throws -> Outcome {
        let index = state.appliedIndex.rawValue + 1
        let request = RequestID(proposerIndex: state.appliedIndex, high: 0, low: index)
        let (outcome, effects) = state.apply(
            command, requestID: request, logTime: .zero, logIndex: LogIndex(rawValue: index))
        for effect in effects { changes.add(effect) }
        if let refusal = outcome.refusal { throw CommandRefused(refusal: refusal) }
        return outcome
    }

    /// Gives a peer, by default the first, disks instead of its data directory.
    mutating func addDisks(_ count: Int, to peer: PeerID? = nil) throws -> [PeerID] {
        let owner = peer ?? peers[0]
        try apply(.disk(.configure(owner, storesShards: false, failureDomain: .disk)))
        return try (0..<count).map { try addDisk(at: "/d\($0)", to: owner) }
    }

    /// Restarts the owner's workflow, which then uses the disk.
    mutating func addDisk(at path: String, to owner: PeerID) throws -> PeerID {
        let number = 100 + state.holders.count { !$0.isMember }
        let disk = try PeerID(publicKey: [UInt8](repeating: UInt8(number), count: 32))
        let join = DiskJoin(
            disk: disk, owner: owner, storageID: Self.storageID(of: disk), path: path, epoch: 0,
            capacityByteCount: 1 << 32, fault: nil)
        try apply(.disk(.attach(join)))
        workflows[owner] = nil
        return disk
    }

    /// Pins a root whose only shard has the same CID.
    mutating func add(_ name: String, replicas: Int) throws -> CID {
        let (id, cid) = (nextUpload, try StoreFixture.block(name).cid)
        let shard = ShardDescription(
            cid: cid, blockCount: 1, payloadByteCount: 1_000_000, fileByteCount: 1 << 20, depth: 1)
        let policy = try AllocationPolicy(replicationMin: replicas, replicationMax: replicas)
        let options = UploadOptions(
            name: name, policy: policy, shardLimitByteCount: 1 << 20, coordinator: peers[0])
        try apply(.openUpload(id, options))
        try apply(.reserveShard(id, number: 0, byteCount: shard.fileByteCount))
        let holders = state.reservation(id, number: 0)?.peers ?? []
        let receipts = holders.map { receipt(shard, on: $0) }
        try apply(.sealShard(id, number: 0, shard, receipts: receipts))
        let commit = UploadCommit(
            root: cid, clusterDAG: try ListNode.root(of: [cid]), shardCount: 1, contentByteCount: 1)
        try apply(.commitUpload(id, commit))
        return cid
    }

    /// - Parameter scheme: `nil` for two replicas.
    mutating func convert(_ root: CID, to scheme: String?) throws {
        var change = PinChange()
        change.erasure = try scheme.map { try ErasureScheme(parsing: $0) }
        if scheme == nil { (change.replicationMin, change.replicationMax) = (2, 2) }
        try apply(.updatePin(root, change, by: PinCaller(token: nil, isAdmin: true)))
    }

    func holders(of cid: CID) -> [PeerID] { state.shard(cid)?.copies.map(\.peer) ?? [] }

    /// Runs the workflow of every peer that is up, once in ten seconds.
    mutating func run(seconds: Int) throws {
        for _ in 0..<seconds / 10 {
            now += .seconds(10)
            for peer in peers where state.peer(peer)?.status == .up {
                try tick(peer)
                for upload in state.allOpenUploads {
                    try apply(.abortUpload(upload.id, reason: "orphaned"))
                }
            }
        }
    }

    private static func storageID(of peer: PeerID) -> StorageID {
        StorageID(high: 1, low: UInt64(peer.publicKey[0]))
    }

    private var nextUpload: UploadID { UploadID(high: 1, low: state.appliedIndex.rawValue) }

    /// The holders of a peer take turns, one step each.
    private mutating func tick(_ peer: PeerID) throws {
        var workflow = workflows.removeValue(forKey: peer) ?? makeWorkflow(for: peer)
        var lanes = workflow.tick(kept: [:], unreachable: [], in: state, at: now)
            .filter { !stuck.contains($0.holder) }
        mostBusyCount = max(mostBusyCount, lanes.count)
        while !lanes.isEmpty {
            let (holder, batch) = lanes.removeFirst()
            var pending: RepairWorkflow.Event?
            for action in batch {
                actions.append(action)
                pending = intervention(action)
                if pending == nil { pending = try perform(action, on: holder) }
                for shard in checksStrength ? state.shards(limit: .max) : [] {
                    leastStrength = min(leastStrength, state.strength(of: shard))
                }
                if actions.count == crashPoint { return }
            }
            guard let event = pending else { continue }
            lanes.append((holder, workflow.step(event, on: holder, in: state, at: now)))
        }
        workflows[peer] = workflow
    }

    private func makeWorkflow(for peer: PeerID) -> RepairWorkflow {
        var workflow = RepairWorkflow(
            peer: peer, gracePeriod: Self.gracePeriod, timers: Timers(), movesData: true)
        for holder in state.withDisks([peer]) where state.peer(holder)?.status == .up {
            workflow.open(holder)
        }
        return workflow
    }

    private mutating func perform(_ action: Action, on peer: PeerID) throws -> RepairWorkflow.Event?
    {
        switch action {
        case .begin:
            return .began(UploadID(high: UInt64(peer.publicKey[0]) << 8, low: nextUpload.low))
        case .perform(let command), .settle(let command): return .applied(try apply(command))
        case .send(_, let target, let slot): return .stored(receipt(slot.file, on: target.peer))
        case .assemble(let slot), .rebuild(_, _, let slot), .decode(_, let slot),
            .adopt(_, _, let slot):
            return .stored(receipt(slot.file, on: peer))
        case .encode(_, let code, let targets, let slot):
            let layout = code.layout(shardByteCount: slot.file.fileByteCount)
            let fragments = try targets.indices.map {
                ShardDescription(
                    cid: try StoreFixture.block("\(slot.file.cid) \(code) \($0)").cid,
                    blockCount: layout.blockCount, payloadByteCount: layout.payloadByteCount,
                    fileByteCount: layout.fileByteCount, depth: layout.depth)
            }
            let receipts = zip(fragments, targets).map { receipt($0, on: $1.peer) }
            return .encoded(
                CodedShard(
                    shard: slot.file, fragments: fragments, format: code.format, receipts: receipts)
            )
        case .name: preconditionFailure("only a recovery creates placeholders")
        case .inspect, .inspectKept: return .verified(isIntact: true)
        case .catchUp, .verify, .pace: return .done
        case .end, .suspect, .report: return nil
        }
    }

    private func receipt(_ file: ShardDescription, on peer: PeerID) -> Receipt {
        Receipt(
            peer: peer, storageID: Self.storageID(of: peer),
            generation: state.generationToStore(ofShard: file.cid, on: peer),
            fileByteCount: file.fileByteCount)
    }
}
