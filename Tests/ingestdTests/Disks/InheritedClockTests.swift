import Foundation
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import Recovery
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore
@testable import ingestd

/// A new data directory distrusts the clock as much as the one that it replaces.
struct InheritedClockTests {
    private static let year: Int64 = 365 * 86_400_000

    /// The clock of a peer that starts in a new data directory, once `prepare` has filled it.
    private func startClock(
        beside peer: LocalPeer, isClustered: Bool, prepare: (String) async throws -> Void = { _ in }
    ) async throws -> LocalClock {
        let directory = peer.storage.store.dataDirectory + "/new"
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        try await prepare(directory)
        let clock = LocalClock(
            directory: directory, driver: peer.driver, workers: peer.storage.workers, log: peer.log)
        try await clock.start(isClustered: isClustered)
        return clock
    }

    /// Adds two members, with the addresses p1:1 and p2:1.
    private func cluster(of peer: LocalPeer, _ local: LocalClock, lags: [String: Int64?])
        async throws -> ClusterClock
    {
        for number: UInt8 in [1, 2] {
            let join = PeerJoin(
                peer: try PeerID(publicKey: Array(repeating: number, count: 32)),
                name: "p\(number)", addresses: ["p\(number):1"],
                storageID: StorageID(high: 1, low: UInt64(number)),
                capacityByteCount: 0)
            try await peer.driver.perform(.joinPeer(join))
        }
        return ClusterClock(
            id: peer.id, driver: peer.driver, client: Clocks(lags: lags), local: local,
            recovery: peer.reconciler.recovery, log: peer.log)
    }

    @Test(arguments: [true, false])
    func aRecoveryDoesNotTrustTheDatesOfAWrongClock(rebuildsState: Bool) async throws {
        try await InProcessAPI.run { api in
            let peer = api.daemon.peer
            peer.clock.local.inherit(lag: Self.year)
            try await api.addVersions("dated by the wrong clock", to: "data")
            await peer.reconciler.facts.record()
            let disk = peer.storage.store.dataDirectory
            let clock = try await startClock(beside: peer, isClustered: false) { directory in
                guard rebuildsState else {
                    return try LocalClock.restoreReading(in: directory, from: [disk])
                }
                let join = PeerJoin(
                    peer: peer.id, name: "", storageID: .random(), capacityByteCount: 0)
                let server = RecoveringServer(
                    join, directory: directory, cluster: nil, diskPaths: [disk],
                    maxVersion: ClusterVersion.newest)
                try await RecoveryPipeline(server) { _ in }.run(
                    from: .export(peer.driver.read { $0 }, path: ""))
            }
            #expect(clock.lagMilliseconds >= Self.year)
        }
    }

    /// The second peer reports no lag, like release 0.3.0.
    @Test(arguments: [year, 0, nil])
    func aJoiningPeerDeletesByTheTimeThatTheOthersTrust(lag: Int64?) async throws {
        try await InProcessAPI.run { api in
            let peer = api.daemon.peer
            let local = try await startClock(beside: peer, isClustered: true)
            let before = local.lagMilliseconds
            let clock = try await cluster(of: peer, local, lags: ["p1:1": lag, "p2:1": nil])
            let time = try #require(try await clock.deletionTime())
            #expect(LogTime.wallClock().milliseconds - time.milliseconds >= lag ?? 0)
            #expect(local.knownLagMilliseconds == max(before, lag ?? 0))
        }
    }

    @Test func aJoiningPeerDeletesNothingWhileAllOthersAreDown() async throws {
        try await InProcessAPI.run { api in
            let peer = api.daemon.peer
            let local = try await startClock(beside: peer, isClustered: true)
            let clock = try await cluster(of: peer, local, lags: [:])
            for member in try await peer.driver.read({ $0.members }) where member.peer != peer.id {
                try await peer.driver.perform(.setPeerStatus(member.peer, .down(since: .zero)))
            }
            #expect(try await clock.deletionTime() == nil)
        }
    }

    @Test func aRestartBeforeTheOthersRespondStillInherits() async throws {
        try await InProcessAPI.run { api in
            let peer = api.daemon.peer
            let first = try await startClock(beside: peer, isClustered: true)
            #expect(try await cluster(of: peer, first, lags: [:]).deletionTime() == nil)
            try await first.maintain()

            let second = try await startClock(beside: peer, isClustered: true)
            try await cluster(of: peer, second, lags: ["p1:1": Self.year]).inheritDoubt()
            try await second.maintain()
            let third = try await startClock(beside: peer, isClustered: true)
            #expect(!third.isNew && third.lagMilliseconds >= Self.year)
        }
    }
}

/// Peers that only report their clocks. Those without an entry are unreachable.
private struct Clocks: PeerNetwork {
    struct Unreachable: Error {}

    let lags: [String: Int64?]

    func endCalls(to peer: PeerID) {}

    func clusterInfo(at address: String) throws -> ClusterInfo {
        guard let lag = lags[address] else { throw Unreachable() }
        var info = ClusterInfo(cluster: "", endpoints: [], isManaged: true)
        info.clockLag = lag
        return try JSONDecoder().decode(ClusterInfo.self, from: JSONEncoder().encode(info))
    }

    func links(of member: PeerID, from peer: PeerRecord, timeout: Duration) throws -> [PeerLink] {
        throw Unreachable()
    }
    func isSilent(_ peer: PeerID) -> Bool { false }
    func send<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, to peer: PeerRecord
    ) throws -> SignedReceipt where Body.Element == ByteBuffer { throw Unreachable() }
    func block(_ cid: CID, minimumIndex: LogIndex, limit: Int, from peer: PeerRecord) throws
        -> ByteBuffer?
    { throw Unreachable() }
    func read(_ request: ByteBuffer, limit: Int, from peer: PeerRecord) throws -> ByteBuffer {
        throw Unreachable()
    }
    func signature(under statement: String, of peer: PeerRecord) throws -> [UInt8] {
        throw Unreachable()
    }
    func appliedIndex(of peer: PeerRecord, within timeout: Duration) throws -> LogIndex {
        throw Unreachable()
    }
    func clusterInfo(of peer: PeerRecord, timeout: Duration) throws -> ClusterInfo {
        throw Unreachable()
    }
    func finishRecovery(on peer: PeerRecord) throws { throw Unreachable() }
    func saveRecord(_ id: UploadID, asOf index: LogIndex, on peer: PeerRecord) throws {
        throw Unreachable()
    }
    func auditEntries(after position: AuditPosition, of peer: PeerID, at address: String) throws
        -> [AuditEntry]
    { throw Unreachable() }
    func saveState(of peer: PeerID, at address: String, to path: String) throws {
        throw Unreachable()
    }
}
