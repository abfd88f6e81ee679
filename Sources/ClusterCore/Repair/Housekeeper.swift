import Logging
import Multiformats
import PeerRuntime
import Pinset

/// Proposes the periodic commands: version activation, growth, time correction, expiry and cleanup.
///
/// The state never reads a clock, so a peer has to propose these. The first peer that is up does
/// so for the cluster.
package struct Housekeeper: BackgroundWorker {
    /// How long clients may ask what became of an upload, in milliseconds.
    private static let uploadMemory: UInt64 = 7 * 24 * 3600 * 1000
    /// Of how many uploads at most: each takes about 1 KiB of every peer's memory.
    private static let rememberedUploadCount = 50_000

    package let monitor = WorkerMonitor(name: "housekeeping")
    private let peer: PeerID
    private let driver: any ReplicatedState
    private let clock: ClusterClock
    private let versions: VersionGate
    private let recorder: RootRecorder
    private let revokedTokens: RevokedTokens
    private let interval: Duration
    private let gracePeriod: Duration
    private let settlingPeriod: Duration
    /// How long a temporary draft may be idle.
    private let draftLease: Duration
    private let log: Logger

    package init(
        peer: PeerID, driver: any ReplicatedState, clock: ClusterClock, versions: VersionGate,
        recorder: RootRecorder, revokedTokens: RevokedTokens, interval: Duration,
        gracePeriod: Duration, settlingPeriod: Duration, draftLease: Duration, log: Logger
    ) {
        self.peer = peer
        self.driver = driver
        self.clock = clock
        self.versions = versions
        self.recorder = recorder
        self.revokedTokens = revokedTokens
        self.interval = interval
        self.gracePeriod = gracePeriod
        self.settlingPeriod = settlingPeriod
        self.draftLease = draftLease
        self.log = log
    }

    package func run() async throws {
        let (leases, start) = (
            MachineCell(LeaseTracker(gracePeriod: gracePeriod)), ContinuousClock.now
        )
        let growth = MachineCell(GrowthTracker(settlingPeriod: settlingPeriod))
        while true {
            try await monitor.attempt("housekeeping failed; retrying", log: log) {
                try await runOnce()
                try await expireUploads(leases, at: start.duration(to: .now))
                try await adaptRedundancy(growth, at: start.duration(to: .now))
            }
            try await Task.sleep(for: interval)
        }
    }

    private func runOnce() async throws {
        try await clock.inheritDoubt()
        try await clock.local.maintain()
        try await revokedTokens.record()
        // Every peer checks this, because the first one may be the one with the wrong clock.
        try await clock.synchronizeClusterTime()
        try await clock.restoreDates()
        guard try await driver.read(.plain, { $0.firstPeerUp }) == peer else { return }
        try await versions.activateVersion()
        try await expireMaintenance()
        try await releaseReplacedLayouts()
        try await expirePins()
        try await expireDrafts()
        try await releaseShards()
        try await forgetUploads(at: clock.local.estimate.earliest)
    }

    /// Every peer times the waits, so that a change of the first peer does not restart them.
    private func expireUploads(_ leases: MachineCell<LeaseTracker>, at now: Duration) async throws {
        let commands = try await leases.step(on: driver) { [peer] tracker, state in
            let due = tracker.expiries(in: state, at: now)
            return state.firstPeerUp == peer ? due : []
        }
        for command in commands {
            try await driver.performUnlessEnded(command)
            log.notice("the lease of a waiting upload has expired")
        }
    }

    private func adaptRedundancy(_ growth: MachineCell<GrowthTracker>, at now: Duration)
        async throws
    {
        while true {
            let command = try await growth.step(on: driver) { [peer] tracker, state in
                let due = tracker.adaptation(in: state, at: now)
                return state.firstPeerUp == peer ? due : nil
            }
            guard let command else { return }
            try await driver.perform(command)
            monitor.recordSuccess()
            log.notice("automatic policies have been raised for the present disks and servers")
        }
    }

    private func expireMaintenance() async throws {
        let now = LogTime.wallClock()
        for command in try await driver.read({ $0.maintenanceExpiries(at: now) }) {
            try await driver.perform(command)
            log.notice("a server's maintenance has expired")
        }
    }

    /// Continues the removal of roots that have more shards than one command releases.
    private func releaseShards() async throws {
        while try await driver.read({ $0.hasShardsToRelease }) {
            monitor.setProgress("releasing the shards of removed roots")
            try await driver.perform(.releaseShards)
            monitor.recordSuccess()
        }
    }

    private func releaseReplacedLayouts() async throws {
        let roots = try await driver.read { state in
            state.modes.contains(.readOnly) ? [] : state.rootsWithReplacedLayouts
        }
        for root in roots {
            try await driver.perform(.releaseReplacedLayouts(root))
            try await recorder.record(root)
        }
    }

    private func expirePins() async throws {
        guard try await hasPins(expiringBy: .wallClock()),
            let time = try await clock.deletionTime(),
            try await hasPins(expiringBy: time),
            case .unpinned(let removed) = try await driver.perform(.expirePins(at: time))
        else { return }
        monitor.recordSuccess(count: removed.rootCount)
        // The command also ends locks.
        guard removed.rootCount > 0 else { return }
        log.notice(
            "pins have expired",
            metadata: [
                "roots": "\(removed.rootCount)", "shards": "\(removed.droppedShardCount)",
                "bytes": "\(removed.droppedByteCount)",
            ])
    }

    private func hasPins(expiringBy time: LogTime) async throws -> Bool {
        try await driver.read { !$0.modes.contains(.readOnly) && $0.hasPins(expiringBy: time) }
    }

    private func expireDrafts() async throws {
        guard try await !expiredDrafts(at: .wallClock()).isEmpty,
            let time = try await clock.deletionTime()
        else { return }
        for draft in try await expiredDrafts(at: time) {
            do {
                try await driver.perform(
                    .catalog(.discardDraft(draft.id, ifSequence: draft.writes.last?.sequence)))
            } catch let refused as CommandRefused where refused.refusal == .catalog(.draftChanged) {
                continue
            }
            monitor.recordSuccess()
            log.notice("a temporary draft has expired", metadata: ["draft": "\(draft.id.name)"])
        }
    }

    private func expiredDrafts(at time: LogTime) async throws -> [Draft] {
        try await driver.read { [draftLease] in $0.expiredDrafts(lease: draftLease, at: time) }
    }

    private func forgetUploads(at time: LogTime) async throws {
        let now = time.millisecondsSinceEpoch
        let past = LogTime(millisecondsSinceEpoch: now - min(now, Self.uploadMemory))
        while true {
            let end = try await driver.read {
                $0.endOfUploadsToForget(endedBefore: past, keeping: Self.rememberedUploadCount)
            }
            guard let end,
                case .forgotten(let count) = try await driver.perform(
                    .forgetEndedUploads(endedBefore: end)), count >= PinsetState.forgetLimit
            else { return }
        }
    }
}
