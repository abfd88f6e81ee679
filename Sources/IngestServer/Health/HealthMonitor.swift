import AsyncSupport
import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ReplicatedLog
import ShardPlanner
import UploadService

/// Collects observations for the health model on demand. Probes run concurrently and time out,
/// so every method returns promptly without quorum.
package struct HealthMonitor: Sendable {
    private static let timeout = Duration.seconds(3)

    package let localID: PeerID
    let repairProgress: @Sendable () -> RepairProgress
    private let verification = VerificationTimes()
    private let driver: any ReplicatedState
    private let liveness: LivenessMonitor
    private let clock: LocalClock
    private let defaults: DefaultRedundancy
    private let shardByteCount: Int
    private let refusesWeakerPlacement: Bool
    private let requiresUniqueNames: Bool
    private let tokenFileFailure: @Sendable () -> String?
    private let tokenLinesWithoutScopes: @Sendable () -> [Int]
    private let peerProbe: SharedProbe<[PeerID: PeerProbe]>
    private let connectionProbe: SharedProbe<ConnectionsDocument>
    private let quorumProbe: SharedProbe<Bool>
    private let voterProbe: SharedProbe<HealthObservations.Voters>
    private let storageProbe: SharedProbe<EtcdStorageStatus?>

    init(
        localID: PeerID, driver: any ReplicatedState, liveness: LivenessMonitor, clock: LocalClock,
        isClustered: Bool, defaults: DefaultRedundancy,
        shardByteCount: Int, refusesWeakerPlacement: Bool, etcd: EtcdProbes,
        requiresUniqueNames: Bool, tokenFileFailure: @escaping @Sendable () -> String?,
        tokenLinesWithoutScopes: @escaping @Sendable () -> [Int],
        repairProgress: @escaping @Sendable () -> RepairProgress
    ) {
        self.repairProgress = repairProgress
        self.localID = localID
        self.driver = driver
        self.liveness = liveness
        self.clock = clock
        self.defaults = defaults
        self.shardByteCount = shardByteCount
        self.refusesWeakerPlacement = refusesWeakerPlacement
        self.requiresUniqueNames = requiresUniqueNames
        self.tokenFileFailure = tokenFileFailure
        self.tokenLinesWithoutScopes = tokenLinesWithoutScopes
        peerProbe = SharedProbe(
            isSuccess: { $0.values.allSatisfy { $0.failure == nil } },
            load: { try await liveness.probeMembers(timeout: Self.timeout) })
        connectionProbe = SharedProbe(
            isSuccess: \.connected,
            load: {
                let survey = try await liveness.connectionSurvey()
                return ConnectionsDocument(
                    observer: localID, members: survey.members, reports: await survey.reports())
            })
        quorumProbe = SharedProbe(
            isSuccess: { $0 },
            load: {
                guard isClustered else { return true }
                return await driver.catchUp(within: Self.timeout)
            })
        voterProbe = SharedProbe(
            isSuccess: { $0.members?.values.contains(false) == false },
            load: { await Self.list(etcd.voters) })
        // The quorum probe reports an etcd that does not respond.
        storageProbe = SharedProbe(
            isSuccess: { $0 != nil }, load: { try? await withTimeout(Self.timeout, etcd.storage) })
    }

    /// - Parameter refresh: Repeat the probes even if recent results exist.
    package func report(refresh: Bool) async throws -> HealthReport {
        let observed = try await observe(refresh: refresh)
        var report = HealthModel(observed).report
        report.repair = RepairDocument(
            repairProgress(),
            canFinish: observed.drainStalls.isEmpty && observed.drainShortfallByteCount == 0)
        return report
    }

    func observe(refresh: Bool) async throws -> HealthObservations {
        async let quorum = quorumProbe.value(refresh: refresh)
        async let storage = storageProbe.value(refresh: refresh)
        async let listed = voters(refresh: refresh)
        let probes = try await peerProbe.value(refresh: refresh)
        // The quorum probe brings the local state up to date, so it completes first.
        let hasQuorum = try await quorum
        var observed = try await observeState()
        for holder in try await driver.read({ $0.drainingHolders }) {
            observed.drainStalls += try await driver.read { $0.drainStalls(of: holder) }
        }
        observed.probes = probes
        (observed.disk, observed.now) = (liveness.localDisk, .now)
        observed.tokenFileFailure = tokenFileFailure()
        observed.tokenLinesWithoutScopes = tokenLinesWithoutScopes()
        observed.hasQuorum = hasQuorum
        observed.voters = try await listed
        observed.etcdStorage = try await storage ?? EtcdStorageStatus()
        observed = try await driver.read { [observed] state in
            var complete = observed
            complete.observeData(in: state)
            return complete
        }
        // Pending moves and the effect of a rebalance take a pass over all placements.
        let isShort =
            observed.roots.shards.misplaced > 0
            || observed.holders.contains { HealthModel.isNearlyFull($0) || $0.isDraining }
        let mayMove = isShort || CapacityOutlook.isUneven(observed.holders)
        observed.observeCapacity(
            try await driver.read { CapacityOutlook($0, withData: mayMove) },
            for: try await defaultPolicy(),
            shardByteCount: shardByteCount,
            refusesWeaker: refusesWeakerPlacement)
        if isShort || observed.placementFailure != nil {
            observed.idleData = try await idleData(holding: .space, for: nil)
        }
        return observed
    }

    package func members() async throws -> [PeerRecord] { try await driver.read { $0.members } }

    /// Makes every member probe the others.
    package func connections() async throws -> ConnectionsDocument {
        try await connectionProbe.value(refresh: true)
    }

    /// Whether the log has responded recently.
    func hasQuorum() async throws -> Bool { try await quorumProbe.value(refresh: false) }

    /// Members, disks and probe results only.
    package func reachability(refresh: Bool) async throws -> HealthObservations {
        let probes = try await peerProbe.value(refresh: refresh)
        var observed = try await driver.read { HealthObservations(observer: localID, in: $0) }
        (observed.probes, observed.disk) = (probes, liveness.localDisk)
        return observed
    }

    /// Members and disks whose replicas this peer cannot read.
    package func offlinePeers() async throws -> Set<PeerID> {
        try await reachability(refresh: false).offlineHolders
    }

    var localUploadActivities: UploadActivities {
        UploadActivities([(localID, liveness.localDisk)])
    }

    /// Those of all peers, as of the recent probes.
    func uploadActivities() async throws -> UploadActivities {
        UploadActivities(HealthModel(try await reachability(refresh: false)).disks)
    }

    func idleData(holding limit: IdleData.Limit, for token: TokenRecord?) async throws -> IdleData {
        let isRemote = try await driver.read(.applied) { [localID] in
            $0.allOpenUploads.contains { $0.lease != nil && $0.options.coordinator != localID }
        }
        let activities = isRemote ? try await uploadActivities() : localUploadActivities
        return try await driver.read(.applied) {
            IdleData(holding: limit, seenBy: token, activities, in: $0)
        }
    }

    /// Adds when the oldest of a root's shard files was last verified.
    func addingVerification(to pin: DatasetDocument, of claim: ClaimID?) async throws
        -> DatasetDocument
    {
        let disks = HealthModel(try await reachability(refresh: false)).disks
        let scrubs = disks.reduce(into: [String: ScrubProgress]()) { all, found in
            all.merge(found.disk.scrubs ?? [:]) { first, _ in first }
        }
        let root = try CID(pin.root)
        var pin = pin
        pin.verifiedAt = try await driver.read { [verification] state in
            let record = claim.flatMap { state.claim($0) }.flatMap { state.record(of: $0) }
            return (record ?? state.storedRoot(root)).flatMap {
                verification.time(of: $0, scrubs: scrubs, in: state)
            }
        }
        return pin
    }

    func voters(refresh: Bool) async throws -> HealthObservations.Voters {
        try await voterProbe.value(refresh: refresh)
    }

    /// What the peers report about their disks.
    ///
    /// - Parameter ofOthers: Can wait for probes to time out.
    func diskStatuses(ofOthers: Bool) async throws -> [(peer: PeerID, disk: DiskStatus)] {
        guard ofOthers else { return [(localID, liveness.localDisk)] }
        return HealthModel(try await reachability(refresh: false)).disks
    }

    /// The policy of uploads to this peer that specify none.
    func defaultPolicy() async throws -> AllocationPolicy {
        try await driver.read { [defaults] in try defaults.policy(in: $0) }
    }

    private func observeState() async throws -> HealthObservations {
        let policy = try await defaultPolicy()
        let (lag, jump) = (clock.lagMilliseconds, clock.recentJumpMilliseconds)
        return try await driver.read { [id = localID] state in
            var observed = HealthObservations(observer: id, in: state)
            observed.distinctShardCount = state.shardCount
            observed.removedByteCount = state.removedByteCount
            observed.codedShardCount = state.codedShardCount
            observed.drainShortfallByteCount = state.drainShortfallByteCount
            observed.isRebalancing = state.modes.contains(.balancing)
            observed.stalledDecompressionCount = CompactionMachine.stalledDatasetCount(
                seenBy: id, in: state)
            observed.clusterVersion = state.clusterVersion
            if requiresUniqueNames { observed.ambiguousNames = state.ambiguousNames }
            observed.isReadOnly = state.modes.contains(.readOnly)
            observed.clusterTimeOffsetMilliseconds =
                Int64(clamping: state.logTime.millisecondsSinceEpoch)
                - Int64(clamping: LogTime.wallClock().millisecondsSinceEpoch)
            let now = LogTime.wallClock()
            observed.clockJumpMilliseconds = jump
            observed.correctedDateCount = state.countOfVersions(originallyAfter: now)
            if state.hasPins(expiringBy: now) { observed.deletionLagMilliseconds = lag }
            if state.isAutomatic(policy.redundancy) {
                observed.automaticRedundancy = RedundancyDocument(policy.redundancy)
            }
            observed.placementFailure = .init(placing: shardByteCount, with: policy, in: state)
            return observed
        }
    }

    private static func list(
        _ voters: @escaping @Sendable () async throws -> [PeerID: Bool]
    ) async -> HealthObservations.Voters {
        do {
            guard let members = try await withTimeout(timeout, voters) else {
                return .unknown(cause: "the request timed out")
            }
            return members.isEmpty ? .unmanaged : .known(members)
        } catch {
            return .unknown(cause: "\(error)")
        }
    }
}
