import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The state of a surviving peer, completed from the root records that are newer than it (RFC 0031).
///
/// `PinRecovery` decides what the records say, as in a rebuild. A write is omitted if the state lacks
/// one of its shards and its record does not say where that is, or if its dataset is new and has
/// the name of one in the state.
package struct MissedWrites {
    package let state: PinsetState
    /// The versions and plain pins that the survivor lacked, oldest first.
    package let claims: [Claim]
    /// The drafts that have gained a write.
    package let drafts: [Draft]

    /// What the state has of the commands that the survivor lacked.
    let spans: [LogCoverage.Span]

    /// - Parameter records: Of any peers.
    /// - Returns: `nil` if no usable record is newer than the state.
    /// - Throws: If they do not continue this state.
    package init?(of survivor: PinsetState, in records: [RootRecordFile]) throws {
        // The time excludes those from before an earlier recovery, which can lower the log index.
        let newer = records.filter { file in
            file.sequence > survivor.appliedIndex
                && file.sequence.epoch == survivor.appliedIndex.epoch
                && file.time ?? .zero >= survivor.logTime
                && (file.sequenced == nil || file.sequenced?.pin.catalog != nil)
                && !file.datasets.contains(where: survivor.hasOtherDataset)
        }
        let installable = Dictionary(newer.map { ($0.upload, $0) }) {
            $0.sequence < $1.sequence ? $1 : $0
        }.values.filter { $0.shards.isEmpty || survivor.canInstall(RecordedLayer($0)) }
        let recorded = Set(installable.map(\.upload))
        let usable = installable.filter { file in
            file.claims.flatMap(\.attributeLayers).allSatisfy {
                recorded.contains($0) || survivor.hasCommittedLayer($0)
            }
        }
        guard survivor.rules.hasClaims, let last = usable.max(by: { $0.sequence < $1.sequence })
        else {
            return nil
        }
        let recovery = PinRecovery(usable.sorted { $0.upload < $1.upload }, completing: survivor)
        let roots = recovery.pins.map(\.record)
        let saved = recovery.catalog
        let listed =
            roots.flatMap(\.layouts).flatMap(\.shardLists)
            + recovery.drafts.flatMap(\.writes).flatMap(\.layers)
        let layers = Set(listed + saved.claims.flatMap(\.attributeLayers)).sorted().filter {
            !survivor.hasCommittedLayer($0)
        }
        .compactMap { recovery.files[$0].map(RecordedLayer.init) }
        var state = survivor
        do {
            try state.advance(
                to: last.sequence, at: last.time ?? .zero, records: roots, saved: saved,
                drafts: recovery.drafts, layers: layers)
            if let finding = state.checkInvariants().first { throw Refusal.badArgument(finding) }
        } catch let refusal as Refusal {
            throw RebuildError.refused(refusal)
        }
        self.state = state
        let restored = Set(saved.claims.map(\.id))
        spans =
            usable.sorted { $0.upload < $1.upload }.flatMap { file in
                file.claims.filter { restored.contains($0.id) }.map {
                    .init(copyOf: $0.id.rawValue, at: file.sequence)
                }
            } + recovery.drafts.flatMap { draft in draft.writes.map { .init($0, of: draft.id) } }
        claims = saved.claims.filter { survivor.claim($0.id) == nil }.sorted { $0.id < $1.id }
        drafts = recovery.drafts.filter {
            $0.writes.last?.sequence != survivor.draft($0.id)?.writes.last?.sequence
        }
    }
}

extension PinsetState {
    fileprivate func hasOtherDataset(namedLike saved: Dataset) -> Bool {
        dataset(saved.id) == nil && dataset(named: saved.name, owner: saved.owner) != nil
    }
}

extension RootRecordFile {
    fileprivate var datasets: [Dataset] {
        if let write = layer?.write { return [write.dataset] }
        return (sequenced?.pin.catalog ?? claim?.catalog)?.datasets ?? []
    }
}

extension RecordedLayer {
    fileprivate init(_ file: RootRecordFile) {
        self.init(
            file.upload, root: file.commit.root, shards: file.shards.map(\.description),
            lastFiles: file.lastFiles)
        (index, lastIndexFiles) = (file.index, file.lastIndexFiles)
    }
}
