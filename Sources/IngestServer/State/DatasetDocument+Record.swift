import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import UploadService

extension DatasetDocument {
    /// Describes a version by its own policy; `nil` once its root has been deleted.
    init?(_ claim: Claim, in state: PinsetState, with assessor: inout RootAssessor) {
        guard let own = state.record(of: claim, withOwnPolicy: true),
            let stored = state.storedRoot(claim.root)
        else { return nil }
        self.init(own, describing: claim, in: state, with: &assessor)
        // Replicas that another claim needs are not surplus.
        guard shards.overReplicated > 0 else { return }
        shards.overReplicated = assessor.condition(of: stored, in: state).census.overReplicated
    }

    /// - Parameter claim: The one that `record` shows.
    init(
        _ record: RootRecord, describing claim: Claim?, in state: PinsetState,
        with assessor: inout RootAssessor
    ) {
        let condition = assessor.condition(of: record, in: state)
        let census = condition.census
        self.init(
            root: record.root.description, name: record.options.name,
            created: WallTime(milliseconds: record.pinnedAt.millisecondsSinceEpoch),
            redundancy: RedundancyDocument(record.options.policy.redundancy),
            health: census.health.rawValue, shards: HealthReport.ShardCounts(census))
        let shared = condition.sharedRedundancies.sorted { $0.description < $1.description }
        sharedRedundancy = shared.isEmpty ? nil : shared.map { RedundancyDocument($0) }
        owner = record.owner
        ownerName = state.ownerName(record.owner)
        version = claim?.version?.number
        tags = claim?.version?.tags
        expireAt = record.options.expireAt.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        isPrunable = !record.isShared && !record.hasOtherNames
        logicalBytes = UInt64(clamping: record.contentByteCount)
        storedBytes = UInt64(clamping: condition.referencedByteCount)
        uncompressedBytes = condition.uncompressedByteCount.map { UInt64(clamping: $0) }
        uniqueBytes = UInt64(clamping: condition.uniqueByteCount)
        files = record.fileCount.map { UInt64(clamping: $0) }
        for (peer, count) in condition.shardCountsByPeer {
            shardsByPeer[peer.description] = count
        }
        convertingShards = condition.convertingShardCount
        let pending = claim.map {
            state.pendingCompressionCount(of: $0, inLayout: record.upload, given: condition)
        }
        pendingCompressionShards = pending == 0 ? nil : pending
        toleratedFailures = condition.toleratedFailures.map {
            ToleratedFailures($0)
        }
    }
}
