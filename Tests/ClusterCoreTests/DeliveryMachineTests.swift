import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import StorageTestSupport

struct DeliveryMachineTests {
    /// A cluster with one reserved shard. The coordinator has no capacity, so every file is sent.
    private struct Cluster {
        var upload = UploadID(high: 1, low: 2)
        let coordinator: PeerID
        let shard: ShardDescription
        var state = PinsetState()
        var allocated: [PeerID] = []
        var sends: [DeliveryMachine.Send] = []

        init(
            peerCount: Int, _ redundancy: Redundancy, fileByteCount: Int = 500
        ) throws {
            let peers = try (0...peerCount).map {
                try PeerID(publicKey: [UInt8](repeating: UInt8($0), count: 32))
            }
            coordinator = peers[0]
            shard = try Self.file("shard", byteCount: fileByteCount)
            for (number, peer) in peers.enumerated() {
                let join = PeerJoin(
                    peer: peer, name: "p\(number)", addresses: [], zone: nil, host: "h\(number)",
                    storageID: .random(), capacityByteCount: number == 0 ? 0 : 1 << 30,
                    replacesStorage: false)
                apply(.joinPeer(join))
            }
            apply(.activateVersion(ClusterVersion.newest, members: peers.sorted()))
            let options = UploadOptions(
                name: "", policy: try AllocationPolicy(redundancy), shardLimitByteCount: nil,
                coordinator: coordinator)
            apply(.openUpload(upload, options))
            apply(.reserveShard(upload, number: 0, byteCount: 1 << 20))
            allocated = try #require(state.reservation(upload, number: 0)).peers
        }

        static func file(_ name: String, byteCount: Int) throws -> ShardDescription {
            ShardDescription(
                cid: try StoreFixture.block(name).cid, blockCount: 1, payloadByteCount: 1,
                fileByteCount: byteCount, depth: 1)
        }

        var holders: Set<PeerID> { Set(state.shard(shard.cid)?.copies.map(\.peer) ?? []) }

        @discardableResult
        mutating func apply(_ command: Command) -> DeliveryMachine.Event {
            let index = state.appliedIndex.rawValue + 1
            let request = RequestID(proposerIndex: state.appliedIndex, high: 1, low: index)
            let (outcome, _) = state.apply(
                command, requestID: request, logTime: LogTime(millisecondsSinceEpoch: index),
                logIndex: LogIndex(rawValue: index))
            return outcome.refusal.map { .refused($0) } ?? .applied
        }

        /// Returns whether the shard was sealed.
        mutating func deliver(
            fragments: [ShardDescription] = [], unreachable: Set<PeerID> = [],
            neededSourceCount: Int? = nil,
            failing fails: (DeliveryMachine.Send) -> Bool = { _ in false }
        ) throws -> Bool {
            let reservation = try #require(state.reservation(upload, number: 0))
            var machine = DeliveryMachine(
                upload: upload, number: 0, shard: shard, fragments: fragments,
                format: .sha256Cells, coordinator: coordinator,
                streams: DeliveryMachine.streamTargets(
                    of: reservation, coordinator: coordinator, in: state),
                neededSourceCount: neededSourceCount)
            var events: [DeliveryMachine.Event] = [.start]
            while let event = events.popLast() {
                for action in machine.step(event, in: state, unreachable: unreachable) {
                    switch action {
                    case .send(let send):
                        sends.append(send)
                        let storage = try #require(state.peer(send.target.peer)).storageID
                        let receipt = Receipt(
                            peer: send.target.peer, storageID: storage, generation: 0,
                            fileByteCount: send.file.fileByteCount)
                        events.append(fails(send) ? .sendFailed(receipt.peer) : .stored(receipt))
                    case .perform(let command), .settle(let command): events.append(apply(command))
                    case .finish: return true
                    case .fail: return false
                    case .install, .renew: Issue.record("the coordinator stores nothing")
                    }
                }
            }
            Issue.record("the delivery stalled")
            return false
        }
    }

    @Test func aFailedStreamIsRetriedFromTheSpoolOnTheSamePeer() throws {
        var cluster = try Cluster(peerCount: 3, .replicas(min: 2, max: 2))
        #expect(try cluster.deliver { $0.usesStream })
        #expect(cluster.sends.map(\.usesStream) == [true, true, false, false])
        #expect(cluster.holders == Set(cluster.allocated))
    }

    @Test func aPeerThatHoldsTheShardReceivesItAgain() throws {
        var cluster = try Cluster(peerCount: 2, .replicas(min: 2, max: 2))
        #expect(try cluster.deliver())
        let options = try #require(cluster.state.upload(cluster.upload)).options
        (cluster.upload, cluster.sends) = (UploadID(high: 3, low: 4), [])
        cluster.apply(.openUpload(cluster.upload, options))
        cluster.apply(.reserveShard(cluster.upload, number: 0, byteCount: 1 << 20))
        #expect(try cluster.deliver())
        #expect(Set(cluster.sends.map(\.target.peer)) == cluster.holders)
    }

    @Test func aFailedPeerIsReplacedWithoutResendingToTheOthers() throws {
        var cluster = try Cluster(peerCount: 3, .replicas(min: 2, max: 2))
        let (failed, healthy) = (cluster.allocated[0], cluster.allocated[1])
        #expect(try cluster.deliver { $0.target.peer == failed })
        #expect(cluster.holders.count == 2 && !cluster.holders.contains(failed))
        #expect(cluster.sends.filter { $0.target.peer == healthy }.count == 1)
    }

    @Test(arguments: [1, 2])
    func withoutAReplacementTheMinimumDecides(minimum: Int) throws {
        var cluster = try Cluster(peerCount: 2, .replicas(min: minimum, max: 2))
        let failed = cluster.allocated[0]
        let isSealed = try cluster.deliver { $0.target.peer == failed }
        #expect(isSealed == (minimum == 1))
    }

    @Test(arguments: [1, 2])
    func anUnreachablePeerIsOnlyALastResort(peerCount: Int) throws {
        var cluster = try Cluster(peerCount: peerCount, .replicas(min: 1, max: 1))
        let unreachable = Set(cluster.allocated)
        #expect(try cluster.deliver(unreachable: unreachable))
        #expect((cluster.holders == unreachable) == (peerCount == 1))
    }

    @Test func aReplacementReceivesTheFragmentOfTheFailedPeer() throws {
        let scheme = try ErasureScheme(dataCount: 2, parityCount: 1)
        var cluster = try Cluster(peerCount: 4, .erasure(scheme), fileByteCount: 1 << 20)
        let fragments = try (0..<3).map { try Cluster.file("\($0)", byteCount: 600_000) }
        let failed = cluster.allocated[1]
        #expect(try cluster.deliver(fragments: fragments) { $0.target.peer == failed })
        let stored = cluster.sends.filter { $0.target.peer != failed }
        #expect(stored.compactMap(\.target.fragment).sorted() == [0, 1, 2])
        for send in stored {
            #expect(cluster.state.shard(send.file.cid)?.copies.map(\.peer) == [send.target.peer])
        }
    }

    @Test(arguments: 0..<16)
    func withoutASpoolLostFilesAreRebuiltIfEnoughRemain(lostSet: Int) throws {
        let scheme = try ErasureScheme(dataCount: 2, parityCount: 2)
        var cluster = try Cluster(peerCount: 6, .erasure(scheme), fileByteCount: 1 << 20)
        let fragments = try (0..<4).map { try Cluster.file("\($0)", byteCount: 600_000) }
        let lost = cluster.allocated.enumerated().filter { lostSet >> $0.offset & 1 == 1 }
            .map(\.element)
        let kept = Set(cluster.allocated).subtracting(lost)
        // A holder that seems unreachable may have a file that is needed.
        let isSealed = try cluster.deliver(
            fragments: fragments, unreachable: Set(cluster.allocated), neededSourceCount: 2
        ) { lost.contains($0.target.peer) }
        #expect(isSealed == (lost.count <= 2))
        #expect(cluster.sends.prefix(4).allSatisfy { $0.usesStream })
        for send in cluster.sends.dropFirst(4) {
            #expect(Set(send.sources.map(\.target.peer)).isSuperset(of: kept))
        }
        for fragment in fragments {
            #expect(cluster.state.shard(fragment.cid)?.copies.count == (isSealed ? 1 : nil))
        }
    }

    @Test func aSmallShardOfACodedUploadGetsReplicas() throws {
        let scheme = try ErasureScheme(dataCount: 2, parityCount: 1)
        var cluster = try Cluster(peerCount: 3, .erasure(scheme))
        let failed = cluster.allocated[0]
        #expect(try cluster.deliver { $0.target.peer == failed })
        #expect(cluster.holders == Set(cluster.allocated.dropFirst()))
    }

    @Test func reallocationFencesNewTransfersButNotAdmittedOnes() throws {
        var cluster = try Cluster(peerCount: 3, .replicas(min: 2, max: 2))
        let (upload, dropped, kept) = (cluster.upload, cluster.allocated[0], cluster.allocated[1])
        let transfer = ShardTransfer(
            upload: upload, number: 0, framing: .stream, allocationVersion: 1, attempt: 1,
            minimumIndex: .beforeFirst)
        #expect(try IntakeRules.admit(transfer, on: kept, in: cluster.state) == 1 << 20)
        cluster.apply(.reallocateShard(upload, number: 0, excluding: [dropped]))
        cluster.apply(.extendReservation(upload, number: 0, byteCount: 2 << 20))
        let state = cluster.state
        #expect(try IntakeRules.reservedByteCount(for: transfer, on: kept, in: state) == 2 << 20)
        #expect(throws: ShardIntakeError.outdated(version: 1, current: 2)) {
            try IntakeRules.admit(transfer, on: kept, in: state)
        }
        #expect(throws: ShardIntakeError.notPromised(upload, number: 0)) {
            try IntakeRules.reservedByteCount(for: transfer, on: dropped, in: state)
        }
    }
}
