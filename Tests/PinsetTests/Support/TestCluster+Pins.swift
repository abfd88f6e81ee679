import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

extension PinCaller {
    static let admin = PinCaller(token: "admin", isAdmin: true)
    static let alice = PinCaller(token: "alice", isAdmin: false)
    static let bob = PinCaller(token: "bob", isAdmin: false)
}

/// An upload as a client requests it; `nil` and empty values are omitted options.
struct TestAdd {
    var root = "r"
    var caller = PinCaller.alice
    var name = ""
    var min: Int?
    var max: Int?
    var allowed: [String] = []
    var metadata: [String: String] = [:]
    var lifetime: Int?
    var shards = ["s"]
    var hasUnreachableBlocks = false
    var request: ClaimRequest?
    var base: UploadID?
}

extension TestCluster {
    /// Peers a, b and c.
    init(version: Int) {
        self.init(state: PinsetState())
        join(["a", "b", "c"], capacity: 1_000_000)
        if version > 1 { run(.activateVersion(version, members: state.sortedPeers)) }
    }

    func record(_ root: String = "r") throws -> RootRecord {
        try #require(state.root(Names.cid(root)))
    }

    /// Performs an upload up to its commit.
    mutating func prepare(_ add: TestAdd) -> (id: UploadID, commit: UploadCommit) {
        let id = Names.upload("upload \(nextIndex)")
        var options = Self.options(
            add.name, copies: add.min ?? 1, max: add.max, allowed: add.allowed)
        var metadata = add.metadata
        metadata[PinMetadata.ownerKey] = add.caller.token
        options.metadata = PinMetadata(metadata)
        options.lifetime = add.lifetime
        options.request = add.request
        options.base = add.base
        run(.openUpload(id, options))
        for (number, name) in add.shards.enumerated() {
            run(.reserveShard(id, number: number, byteCount: 100))
            let peers = state.reservation(id, number: number)?.peers ?? []
            let shard = Self.shard(name)
            run(.sealShard(id, number: number, shard, receipts: receipts(peers, of: shard)))
        }
        var commit = Self.commit(add.root, add.shards)
        commit.intent = AddIntent(
            isAdmin: add.caller.isAdmin, setsReplicationMin: add.min != nil,
            setsReplicationMax: add.max != nil, hasOnlyReachableBlocks: !add.hasUnreachableBlocks)
        return (id, commit)
    }

    mutating func add(_ add: TestAdd) {
        var upload = prepare(add)
        if state.clusterVersion == 1 { upload.commit.intent = nil }
        if let refusal = run(.commitUpload(upload.id, upload.commit)).refusal {
            Issue.record("\(add) was refused: \(refusal)")
        }
    }

    @discardableResult
    mutating func update(by caller: PinCaller, _ edit: (inout PinChange) -> Void) -> Outcome {
        var change = PinChange()
        edit(&change)
        return run(.updatePin(Names.cid("r"), change, by: caller))
    }

    /// Does the work of the repairer and the housekeeper until none is left.
    mutating func converge() {
        for _ in 0..<100 {
            let start = nextIndex
            for peer in state.sortedPeers { repairOnce(by: peer) }
            for root in state.rootsWithReplacedLayouts { run(.releaseReplacedLayouts(root)) }
            if nextIndex == start { return }
        }
        Issue.record("repair does not converge")
    }

    private mutating func repairOnce(by peer: PeerID) {
        if let shard = state.shardsToCopy(from: peer, lost: [], limit: 1).first {
            replicate(shard, to: state.peersForAnotherCopy(of: shard, lost: [])[0])
        } else if let move = state.relocation(by: peer), let shard = state.shard(move.shard) {
            replicate(shard, to: move.to)
        }
        for copy in state.surplusCopies(toDropBy: peer, limit: 10) {
            run(.dropSurplus(copy.peer, shard: copy.shard, generation: copy.generation))
        }
    }

    private mutating func replicate(_ shard: ShardRecord, to target: PeerID) {
        let id = Names.upload("replica \(nextIndex)")
        var options = Self.options(
            "", max: shard.copies.count + 1, allowed: [state.peer(target)?.name ?? "?"])
        options.shardLimitByteCount = nil
        run(.openUpload(id, options))
        run(.reserveShard(id, number: 0, byteCount: 100))
        run(
            .sealShard(
                id, number: 0, shard.description,
                receipts: receipts([target], of: shard.description)))
        run(.abortUpload(id, reason: UploadRecord.copyIsMade))
    }
}
