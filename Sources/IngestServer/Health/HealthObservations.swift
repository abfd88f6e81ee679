import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ReplicatedLog
import ShardPlanner
import UploadService

/// The input of the health model: what one peer knows from its state and its probes.
package struct HealthObservations: Sendable {
    enum Voters: Equatable, Sendable {
        /// A standalone daemon, or a cluster with an external etcd.
        case unmanaged
        case unknown(cause: String)
        /// Whether each voter's etcd member responds and has a leader.
        case known([PeerID: Bool])

        var members: [PeerID: Bool]? {
            if case .known(let members) = self { members } else { nil }
        }
    }

    /// Why a shard with default options could not be placed.
    struct PlacementFailure: Sendable {
        var text: String
        /// Otherwise too few holders are up.
        var lacksSpace = true
        var sparesSmallUploads = false
    }

    var observer: PeerID
    package var members: [PeerRecord]
    /// The records of all disks. Data directories are in `members`.
    var attachedDisks: [PeerRecord] = []
    var failureDomain = FailureDomain.host
    /// Results for the other members that are recorded as up.
    var probes: [PeerID: PeerProbe] = [:]
    var now = WallTime(seconds: 0)
    var hasQuorum = true
    var voters = Voters.unmanaged
    var etcdStorage = EtcdStorageStatus()
    var roots = RootSurvey()
    var drafts = DraftSurvey()
    var protection = ProtectionSurvey()
    var imports = ImportSurvey()
    var waitingUploads: [UploadStatus] = []
    /// The observer's own disk. Those of the other peers are in `probes`.
    var disk = DiskStatus()
    var distinctShardCount = 0
    var codedShardCount = 0
    /// The space that removed pins hold until their restore period ends.
    var removedByteCount = 0
    /// Set only while space is short.
    var idleData = IdleData()
    var drainStalls: [DrainStall] = []
    var drainShortfallByteCount = 0
    /// Whether the other holders have the space for the files of all offline ones.
    var canDrainOffline = true
    /// The offline members and disks with files that the online ones cannot rebuild.
    var irreplaceable: Set<PeerID> = []
    /// The failed disks, and the offline members that are draining, that can be removed.
    var drained: Set<PeerID> = []
    var clusterVersion = ClusterVersion.newest
    var isReadOnly = false
    var isRebalancing = false
    var placementFailure: PlacementFailure?
    /// The observer's default, if that is automatic.
    var automaticRedundancy: RedundancyDocument?
    /// With the default redundancy.
    var capacity: CapacityDocument?
    /// The observer's default.
    var shardByteCount = 0
    /// The servers or disks that leave no space for a shard with the best protection.
    var fullServers: [String] = []
    /// The disks that a rebalance would leave as full as they are.
    var unrelievable: Set<PeerID> = []
    var unreadableCompressedData: CompressedData?
    /// The datasets whose decompression waits for free space or quota.
    var stalledDecompressionCount = 0
    /// Why the observer cannot apply its token file.
    var tokenFileFailure: String?
    /// The numbers of the token file's lines that grant nothing.
    var tokenLinesWithoutScopes: [Int] = []
    /// The dataset names that several owners have; `nil` without `cluster.unique-names`.
    var ambiguousNames: [String]?
    /// Cluster time minus the observer's clock.
    var clusterTimeOffsetMilliseconds: Int64 = 0
    /// A jump of the observer's clock within the last hour; negative if it went backward.
    var clockJumpMilliseconds: Int64?
    /// By how much jumps and downtime postpone deletions that are due by the observer's clock.
    var deletionLagMilliseconds: Int64 = 0
    /// The versions whose original date is ahead of the observer's clock.
    var correctedDateCount = 0

    /// Members that the observer cannot read from. The observer itself is always online, even
    /// if it restarted without quorum and is still recorded as down.
    package var offline: Set<PeerID> {
        let failed = members.filter { $0.status != .up || probes[$0.peer]?.failure != nil }
        return Set(failed.map(\.peer)).subtracting([observer])
    }

    /// Those members, their disks, and the disks that have a fault.
    var offlineHolders: Set<PeerID> {
        let offline = offline
        let disks = attachedDisks.filter { offline.contains($0.owner) || $0.disk?.fault != nil }
        return offline.union(disks.map(\.peer))
    }

    package var holders: [PeerRecord] { members.filter(\.storesShards) + attachedDisks }
}

extension HealthObservations {
    /// The members and disks of a state.
    init(observer: PeerID, in state: PinsetState) {
        self.init(
            observer: observer, members: state.members,
            attachedDisks: state.holders.filter { !$0.isMember }, failureDomain: state.failureDomain
        )
        imports = ImportSurvey(state)
        waitingUploads = state.waitingUploads.filter { $0.leader == nil }.map {
            UploadStatus($0, in: state)
        }
    }

    mutating func observeCapacity(
        _ given: CapacityOutlook, for policy: AllocationPolicy, shardByteCount: Int,
        refusesWeaker: Bool
    ) {
        var outlook = given
        outlook.observe(HealthModel(self).disks, receiver: observer)
        outlook.settle()
        self.shardByteCount = shardByteCount
        let estimate = CapacityDocument(
            outlook, for: policy, shardByteCount: shardByteCount, refusesWeaker: refusesWeaker)
        capacity = estimate
        // A full data directory has its own issue, and says nothing about the disks.
        let hasSpool = outlook.peerWithoutSpool == nil
        if hasSpool, estimate.protectedBytes < shardByteCount { fullServers = estimate.limitedBy }
        if hasSpool, estimate.refusedBytes != nil, estimate.totalBytes == 0, placementFailure == nil
        {
            placementFailure = PlacementFailure(
                text: "\(Refusal.weakerPlacement)", sparesSmallUploads: true)
        }
        guard outlook.hasData else { return }
        let rebalanced = outlook.rebalanced() ?? outlook.disks
        unrelievable = Set(
            zip(outlook.disks, rebalanced).filter { $1.usedByteCount >= $0.usedByteCount }.map(
                \.0.peer))
    }

    /// Adds what depends on the offline holders, so the probes must be complete.
    mutating func observeData(in state: PinsetState) {
        let unreadable = offlineHolders
        roots = state.survey(offline: unreadable)
        drafts = DraftSurvey(roots, in: state)
        protection = state.protectionSurvey
        unreadableCompressedData = CompressedData(in: state)
        guard !unreadable.isEmpty else { return }
        canDrainOffline = state.canDrain(unreadable)
        irreplaceable = unreadable.filter {
            !state.roots(unreadableWithout: $0, offline: unreadable).isEmpty
        }
        drained = unreadable.filter { id in
            guard let record = state.peer(id) else { return false }
            return (record.disk?.fault != nil || state.summary(of: record).isDraining)
                && state.isSpare(id)
        }
    }
}

extension HealthObservations.PlacementFailure {
    init?(placing byteCount: Int, with policy: AllocationPolicy, in state: PinsetState) {
        let small = state.planner.refusal(of: policy)
        guard let refusal = small ?? state.refusal(ofShardOf: byteCount, policy: policy) else {
            return nil
        }
        self.init(text: refusal.description, sparesSmallUploads: small == nil)
        if case .tooFewPeersWithRoom(let shortfall) = refusal {
            lacksSpace = shortfall.counts.noRoom > 0
        }
    }
}
