import AsyncSupport
import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import Synchronization

/// Who is there: engines see leases end, the state knows only what commands say.
package final class LivenessMonitor: Sendable {
    let id: PeerID
    let driver: any ReplicatedState
    let client: (any PeerNetwork)?
    let workers: WorkerPool
    let reconciler: Reconciler
    let diskStatus: @Sendable () -> DiskStatus
    let capacity: CapacityGauge
    let maxVersion: Int
    let timers: Timers
    let log: Logger
    package let presence = Presence()
    private let signs = Mutex<[PeerID: LifeSign]>([:])

    /// What peers that live showed of themselves a moment ago.
    package var lifeSigns: [PeerID: LifeSign] { signs.withLock { $0 } }

    package init(
        id: PeerID, driver: any ReplicatedState, client: (any PeerNetwork)?, workers: WorkerPool,
        reconciler: Reconciler, diskStatus: @escaping @Sendable () -> DiskStatus,
        capacity: CapacityGauge, maxVersion: Int,
        timers: Timers, log: Logger
    ) {
        self.id = id
        self.driver = driver
        self.client = client
        self.workers = workers
        self.reconciler = reconciler
        self.diskStatus = diskStatus
        self.capacity = capacity
        self.maxVersion = maxVersion
        self.timers = timers
        self.log = log
    }

    /// Shows others that this peer is there, and takes back what they said of it meanwhile.
    ///
    /// - Parameter held: Resolved once nobody else can live under this identity.
    func stayAlive(at place: PeerPlace, _ held: OneShot<Void, LogError>) async throws {
        let sign = LifeSign(
            address: place.addresses.first ?? "",
            headroomByteCount: try await workers.run { [capacity] in try capacity.loadHeadroom() },
            version: maxVersion)
        signs.withLock { $0[id] = sign }
        let leases = AsyncStream.makeStream(of: UInt64.self, bufferingPolicy: .bufferingNewest(1))
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                try await self.driver.keepAlive(self.id, showing: sign) {
                    leases.continuation.yield($0)
                }
            }
            // Not in the task above, whose renewals must not wait for a catch-up.
            group.addTask { try await self.publish(leases.stream, held) }
            group.addTask {
                // A report that this peer is gone may cross with its new lease.
                for await hints in await self.driver.effects()
                where hints.isIncomplete || hints.changes.membership {
                    try await self.sayUp()
                }
            }
        }
    }

    private func publish(_ leases: AsyncStream<UInt64>, _ held: OneShot<Void, LogError>)
        async throws
    {
        var isFirst = true
        for await lease in leases {
            if !isFirst {
                // This peer may have been marked down while it had no lease.
                try await driver.catchUp(logger: log)
                try await sayUp()
            }
            isFirst = false
            presence.hold(LeaseCondition(peer: id, lease: lease))
            held.resolve(.success(()))
        }
    }

    /// Runs until the peer stops.
    ///
    /// - Throws: `PeerRemoved` when this peer is a member no longer.
    func watchMembership() async throws {
        // The first hints are incomplete: a removal before now is seen as well.
        for await hints in await driver.effects()
        where hints.isIncomplete || hints.changes.membership {
            guard try await isMember() else { throw PeerRemoved(peer: id) }
        }
    }

    package func isMember() async throws -> Bool {
        try await driver.read { [id] in $0.member(id) != nil }
    }

    /// Tells the operator, every now and then, why this peer does not start yet.
    func sayWhatIsAwaited() async throws {
        while true {
            try await Task.sleep(for: timers.liveness)
            do throws(LogError) {
                _ = try await driver.livePeers()
                log.notice(
                    "waiting for this server's lease to expire; it is held by a previous process or a copy of the data directory"
                )
            } catch {
                log.warning(
                    "waiting for the log; if the voters are lost, see \"Recovery\" in the manual",
                    metadata: ["cause": "\(error)"])
            }
        }
    }

    /// Copies count on whoever is up, so nobody is before the state knows which of them are there.
    func sayUp() async throws {
        guard reconciler.hasSwept else { return }
        let isDown = try await driver.read { [id] in $0.member(id).map { $0.status != .up } ?? false
        }
        presence.noteStatus(isDown: isDown)
        if isDown { try await driver.appendPersistently(.setPeerStatus(id, .up), logger: log) }
    }

    /// Tells the state of members that are not there, also of those that went while nobody looked.
    func reportLostPeers(to monitor: WorkerMonitor) async throws {
        var missing: Set<PeerID> = []
        while true {
            try await Task.sleep(for: timers.liveness)
            let live: Set<PeerID>
            do throws(LogError) {
                guard let found = try await driver.livePeers() else { return monitor.disable() }
                monitor.recordSuccess()
                signs.withLock { $0 = found }
                live = Set(found.keys)
            } catch {
                // Without the log nobody can say who is there.
                monitor.recordFailure(error)
                missing = []
                continue
            }
            let (up, now) = try await driver.read { state in
                (Set(state.members.filter { $0.status == .up }.map(\.peer)), state.logTime)
            }
            let gone = up.subtracting(live).subtracting([id])
            // Twice in a row: one that comes back joins a moment before it can be seen.
            for peer in gone.intersection(missing).sorted() {
                try await markDown(peer, since: max(now, .wallClock()))
            }
            missing = gone
            let down = try await driver.read { $0.members.filter { $0.status != .up }.map(\.peer) }
            for peer in down where !live.contains(peer) { client?.endCalls(to: peer) }
        }
    }

    private func markDown(_ peer: PeerID, since: LogTime) async throws {
        do {
            try await driver.appendPersistently(
                .setPeerStatus(peer, .down(since: since)),
                if: LeaseCondition(peer: peer, lease: 0), logger: log)
            log.warning("server is down", metadata: ["peer": "\(peer)"])
        } catch LogError.refused(_, .leaseChanged) {
            log.info("server has returned before it was marked down", metadata: ["peer": "\(peer)"])
        }
    }
}

/// Others have removed this peer from the cluster.
package struct PeerRemoved: Error, CustomStringConvertible {
    let peer: PeerID

    package var description: String {
        """
        server \(peer) was removed from the cluster and is exiting; disable its service. To rejoin as a new \
        member with the existing shards, delete the file `removed` in its data directory
        """
    }
}
