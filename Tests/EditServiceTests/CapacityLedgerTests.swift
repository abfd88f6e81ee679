import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore

@Suite struct CapacityLedgerTests {
    private static let bytes = [UInt8](repeating: 7, count: 100_000)

    private static func cid() throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes)
    }

    /// The ledger that a new process has after its start.
    private static func restartedLedger(of host: StandalonePeer) async throws -> CapacityLedger {
        let peer = host.peer
        let gauge = CapacityGauge(
            dataDirectory: host.directory, limitByteCount: nil, headroomByteCount: 0, etcd: nil)
        let ledger = CapacityLedger(
            id: peer.id, driver: peer.driver, store: peer.storage.store,
            workers: peer.storage.workers, reconciler: peer.reconciler, capacity: gauge,
            timers: Timers(), log: peer.log)
        try await ledger.restore(from: peer.storage)
        return ledger
    }

    /// A resumable upload with one block, whose shard is allocated to `holder`.
    private static func begin(on host: StandalonePeer, holder: PeerID) async throws -> ShardedWriter
    {
        var options = try host.destination(draft: nil, shardLimitByteCount: 1 << 20).options
        options.policy = try AllocationPolicy(userAllocations: [holder])
        var plan = CommitMachine.Plan(upload: .random(), options: options)
        plan.isResumable = true
        _ = try host.peer.storage.journals.create(plan.upload, opening: [1])
        let writer = ShardedWriter(plan, in: host.peer.commits, log: host.peer.log)
        try await writer.open()
        try await writer.append(cid(), bytes)
        return writer
    }

    @Test func anIdleUploadKeepsItsSpoolUntilItEnds() async throws {
        try await StandalonePeer.run { host in
            let other = PeerIdentity().peer
            try await host.peer.driver.perform(
                .joinPeer(
                    PeerJoin(
                        peer: other, name: "other", storageID: .random(), capacityByteCount: 1 << 30
                    )))
            let writer = try await Self.begin(on: host, holder: other)
            try await writer.checkpoint().synced.value
            await writer.suspend()
            let ledgers = [host.peer.capacity, try await Self.restartedLedger(of: host)]
            for ledger in ledgers {
                _ = try await ledger.measuredCapacity()
                #expect(ledger.spool.waitingByteCount(beside: [:]) == 2 << 20)
            }
            await writer.abort(reason: "the client has given up")
            for ledger in ledgers {
                _ = try await ledger.measuredCapacity()
                #expect(ledger.spool.names.isEmpty)
            }
        }
    }

    @Test func anUnsealedReplicaCountsAsWrittenAfterARestart() async throws {
        try await StandalonePeer.run { host in
            let writer = try await Self.begin(on: host, holder: host.peer.id)
            let list = ListNodeBuilder()
            _ = try list.append(Self.cid())
            let staged = try await writer.driver.files.writer.seal(listNodes: list.finish().blocks)
            try host.peer.storage.store.install(staged, generation: 0)
            host.peer.claims.leave(
                ShardCopyID(shard: staged.cid, generation: 0), of: writer.plan.upload, number: 0)
            let (room, _) = try await Self.restartedLedger(of: host).measuredRoom()
            #expect(room.writtenByteCount == staged.fileByteCount)
        }
    }
}
