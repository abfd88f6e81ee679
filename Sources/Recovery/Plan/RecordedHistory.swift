import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The records and facts of all surveys. If there are facts, a backup counts like a disk that was
/// disconnected when it was taken.
struct RecordedHistory {
    /// Oldest first, so that the last one with an ID is its newest.
    let records: [StoredRootRecord]
    /// The daemon compares its clock with the cluster time, which must not come from that clock.
    let clusterTime: LogTime
    private let facts: FactTable
    private let backupIndex: LogIndex?
    /// The highest position of each epoch.
    private let horizons: [Int: LogIndex]

    init(_ surveys: [ServerSurvey], backup: PinsetState?, at now: LogTime) throws {
        var facts = FactTable(surveys.flatMap(\.facts.all))
        var records = ServerSurvey.records(of: surveys, at: now)
        let dated =
            records.compactMap { record in record.file.time.map { (record.file.sequence, $0) } }
            + (backup.map { [($0.appliedIndex, $0.logTime)] } ?? [])
        clusterTime = facts.isEmpty ? now : dated.max { $0.0 < $1.0 }?.1 ?? now
        if let backup, !facts.isEmpty {
            facts.merge(
                backup.catalogFacts(above: 0, limit: .max) + [
                    ClusterFact(backup).fact(at: backup.appliedIndex)
                ])
            let saved = try (backup.rules.hasClaims ? backup.recordIDs : []).compactMap {
                try RootRecordFile($0, in: backup, on: surveys[0].peer)
            }
            records = (records + saved.map { StoredRootRecord(file: $0, writtenAt: now) })
                .sorted { ($0.file.sequence, $0.file.upload) < ($1.file.sequence, $1.file.upload) }
        }
        // These facts say nothing about the command at their position.
        let positions =
            records.map(\.file.sequence)
            + facts.all.filter { ![.clock, .settings].contains($0.kind) }.map(\.sequence)
            + [backup?.appliedIndex ?? .beforeFirst]
        horizons = Dictionary(positions.map { ($0.epoch, $0) }, uniquingKeysWith: max)
        (self.facts, self.records, backupIndex) = (facts, records, backup?.appliedIndex)
    }

    var nextEpoch: Int { (horizons.keys.max() ?? 0) + 1 }

    /// `nil` without facts, which disks have from cluster version 4 on.
    func copies(on spread: Spread, at time: LogTime) throws -> CatalogCopies? {
        guard !facts.isEmpty else { return nil }
        return try CatalogCopies(
            records: records.lazy.map(\.file), facts: facts, on: spread, at: time,
            trusted: facts.trustedTime)
    }

    /// Returns the strength of the weakest of some layers.
    func strength(in inventory: DiskInventory) -> ([UploadID]) -> LayoutStrength {
        var strengths: [UploadID: LayoutStrength] = [:]
        for file in records.lazy.map(\.file) where !file.shards.isEmpty {
            let shards = file.shards.map(\.description)
            if let count = shards.map({ inventory.strengths[$0.cid] ?? 0 }).min(), count > 0 {
                strengths[file.upload] = .complete(holderCount: count)
                continue
            }
            // The shards of a deleted layer may remain in others, but its index does not.
            let remains = (file.index?.files ?? shards).contains {
                inventory.strengths[$0.cid] != nil
            }
            strengths[file.upload] = max(
                strengths[file.upload] ?? .unreadable, remains ? .damaged : .unreadable)
        }
        return { [strengths] layers in
            layers.map { strengths[$0] ?? .unrecorded }.min() ?? .complete(holderCount: 1)
        }
    }

    /// What a state that is rebuilt from this history has of each epoch.
    ///
    /// - Parameter spans: What it has merged.
    func coverage(
        of copies: CatalogCopies?, _ spans: [LogCoverage.Span],
        isUnseen: (ClusterFact.Holder) -> Bool
    ) -> LogCoverage {
        var coverage = LogCoverage()
        let clusters = copies?.clusters ?? []
        for cluster in clusters { coverage.formUnion(cluster.value.coverage) }
        if let backupIndex { coverage.extend(to: backupIndex, complete: backupIndex) }
        for (epoch, horizon) in horizons.sorted(by: { $0.key < $1.key }) {
            let holders = clusters.first { $0.position.epoch == epoch }?.value.holders
            if holders?.contains(where: isUnseen) ?? (copies != nil) {
                coverage.extend(toRecordsAt: horizon, with: spans)
            } else {
                coverage.extend(to: horizon, complete: horizon, with: spans)
            }
        }
        return coverage
    }
}

extension PinsetState {
    /// All root records that a peer keeps for this state.
    var recordIDs: [UploadID] {
        let pins = savedPins.map(\.record)
        let claims = pins.flatMap { claimRecords(of: $0.root, changedAfter: nil) }
        return Set(pins.flatMap(\.uploads) + allLayers + stackRecordIDs + claims).sorted()
    }
}
