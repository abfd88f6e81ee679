import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Decides which pins and drafts a rebuilt state has, given the root records and an optional backup.
struct PinRecovery {
    /// The shard lists, by upload.
    private(set) var files: [UploadID: RootRecordFile] = [:]
    private(set) var catalog = SavedCatalog()
    private(set) var drafts: [Draft] = []
    private(set) var conflicts: [RecoveryConflict] = []
    private var pinned: [CID: SavedPin] = [:]
    private var usedUploads: Set<UploadID> = []
    private let present: Set<CID>
    /// Those that need no record, because the state that is being completed has them.
    private var storedLayers: Set<UploadID> = []

    var pins: [SavedPin] { pinned.values.sorted { $0.record.root < $1.record.root } }

    /// - Parameters:
    ///   - all: Of several with one ID, the last is used.
    ///   - present: The shards on disk.
    ///   - merge: Replaces the records that have claims. Without facts, the newest record decides.
    ///   - lastID: New claims and datasets get higher IDs.
    init(
        records all: [StoredRootRecord], backup: PinsetState?, peer: PeerID, present: Set<CID>,
        merge: RecordMerge?, lastID: Int, at time: LogTime
    ) throws {
        self.present = present
        for record in all where merge == nil || !record.file.shards.isEmpty {
            files[record.file.upload] = record.file
        }
        let records = all.filter { merge == nil || $0.file.predatesClaims }
        var sequenced = records.filter { [files] in
            files[$0.file.upload]?.sequence == $0.file.sequence
        }
        .compactMap(\.file.sequenced)
        if let backup, merge == nil || !backup.rules.hasClaims {
            sequenced += try adopt(backup, peer: peer)
        }
        sequenced.sort { $0.sequence > $1.sequence }
        let unsequenced = records.sorted { $0.writtenAt > $1.writtenAt }.filter { record in
            let upload = record.file.upload
            // The backup can show that a record was waiting to be deleted.
            let isUnused =
                backup?.upload(upload)?.isOpen == false && backup?.hasContent(of: upload) == false
            return record.file.time == nil && !isUnused
        }.map { record in
            let written = min(record.writtenAt, time)
            return CatalogRecovery.Source(
                pin: record.file.initialPin(at: written), time: written,
                request: record.file.options.request)
        }
        let sources = (merge?.sources ?? []) + sequenced.map { source(for: $0, backup: backup) }
        addWithClaims(
            sources + unsequenced, writes: merge == nil ? recordedWrites() : [], merge: merge,
            backup: backup, lastID: lastID)
        preferCompleteLayouts()
        reportMissingLayers(of: sources.map(\.pin.record))
    }

    /// The roots and datasets that sequenced records describe, for a state that is older than they are.
    ///
    /// - Parameter records: Of distinct IDs. The state has or can install their shards.
    init(_ records: [RootRecordFile], completing state: PinsetState) {
        present = Set(records.flatMap(\.shards).map(\.description.cid))
        for file in records { files[file.upload] = file }
        let sources = records.compactMap(\.sequenced).sorted { $0.sequence > $1.sequence }
            .map { source(for: $0, backup: nil) }
        let saved = records.compactMap(\.layer?.write)
        let named =
            sources.flatMap(\.pin.record.layouts).flatMap(\.shardLists)
            + saved.flatMap(\.write.layers)
        let attributes = sources.flatMap(\.claims).flatMap(\.catalog.claims).flatMap(
            \.attributeLayers)
        storedLayers = Set((named + attributes).filter(state.hasCommittedLayer))
        // The state's own writes stay, unless a record shows what has replaced them.
        let datasets = sources.flatMap(\.claims).flatMap(\.catalog.datasets) + saved.map(\.dataset)
        let existing = Set(datasets.map(\.id)).sorted().flatMap(state.drafts(of:))
            .flatMap(\.writes).compactMap { SequencedLayer($0.recordID, in: state)?.write }
            .map {
                DraftRecovery.Source(saved: $0, time: state.logTime, sequence: state.appliedIndex)
            }
        addWithClaims(
            sources, writes: recordedWrites() + existing, merge: nil, backup: nil, lastID: 0)
    }

    private func source(for pin: SequencedPin, backup: PinsetState?) -> CatalogRecovery.Source {
        CatalogRecovery.Source(pin) { id in
            let (recorded, backedUp) = (
                files[id]?.claim, backup.flatMap { SequencedClaims(id, in: $0) }
            )
            guard let recorded, let backedUp else { return recorded ?? backedUp }
            return (recorded.time, recorded.sequence) > (backedUp.time, backedUp.sequence)
                ? recorded : backedUp
        }
    }

    /// Returns the backup's pins, except those that were changed or deleted after it was taken.
    private mutating func adopt(_ backup: PinsetState, peer: PeerID) throws -> [SequencedPin] {
        let changed = Set(
            files.values.compactMap(\.sequenced).filter {
                $0.time > backup.logTime
            }
            .map(\.pin.record.root))
        let unrecorded = present.subtracting(files.values.flatMap(\.shards).map(\.description.cid))
        let hasRecords = !files.isEmpty
        func survives(_ layout: UploadID, in record: UploadID) -> Bool {
            if let file = files[record] {
                // A record that lists only a layer shows that its pin or write has ended.
                return file.layer == nil || file.layer?.write != nil
            }
            return !hasRecords
                || backup.shardCIDs(ofUpload: layout).contains(where: unrecorded.contains)
        }
        let kept = backup.savedPins.filter { $0.record.uploads.contains { survives($0, in: $0) } }
        let writes = backup.allDrafts.flatMap(\.writes).filter { survives($0.id, in: $0.recordID) }
        let layouts = kept.flatMap(\.record.layouts)
        let needed =
            layouts.map(\.upload) + layouts.flatMap(\.layers) + writes.map(\.recordID)
            + writes.flatMap(\.layers)
        let attributes = kept.flatMap { backup.claims(on: $0.record.root) }.flatMap(
            \.attributeLayers)
        for id in needed + attributes where files[id] == nil {
            files[id] = try RootRecordFile(id, in: backup, on: peer)
        }
        return kept.filter { !changed.contains($0.record.root) }.map {
            SequencedPin($0, in: backup)
        }
    }

    /// Gives each root one pin. Its claims come from its newest source, and from those that share no
    /// claim or layout with a newer one: an add that was not acknowledged, or another cluster.
    ///
    /// - Parameter sources: Newest first.
    private mutating func addWithClaims(
        _ sources: [CatalogRecovery.Source], writes: [DraftRecovery.Source], merge: RecordMerge?,
        backup: PinsetState?, lastID: Int
    ) {
        var accepted: [CatalogRecovery.Source] = []
        var known: [CID: [ClaimID: Set<LogTime>]] = [:]
        for var source in sources {
            let (root, claims) = (source.pin.record.root, source.claims.flatMap(\.catalog.claims))
            let isSuperseded =
                claims.contains { known[root]?[$0.id]?.contains($0.recordedAt) == true }
                || source.missingClaims.contains { known[root]?[$0] != nil }
            guard !isSuperseded, let pin = takeLayouts(of: source.pin) else { continue }
            source.pin = pin
            for claim in claims {
                known[root, default: [:]][claim.id, default: []].insert(claim.recordedAt)
            }
            if !source.missingClaims.isEmpty {
                conflicts.append(.claimsMissing(count: source.missingClaims.count, root: root))
            }
            accepted.append(source)
        }
        let versions = accepted.flatMap(\.claims)
        let pending = DraftRecovery(writes, versions: merge == nil ? versions : []).drafts
        // The tokens come from the backup, so its owners take precedence.
        let recovery = CatalogRecovery(
            accepted, drafts: merge?.drafts ?? pending.map { $0.map(\.saved) },
            datasets: merge?.datasets ?? Self.datasets(in: versions, pending.joined(), backup),
            owners: (backup?.ownersAtVersion3 ?? []) + (merge?.owners ?? []), lastID: lastID)
        (catalog, drafts) = (withKnownAttributes(recovery.catalog), recovery.drafts)
        conflicts += (merge?.conflicts ?? []) + recovery.conflicts
        for var pin in recovery.pins {
            pin.catalog = nil
            if pinned[pin.record.root] == nil {
                pinned[pin.record.root] = pin
            } else {
                let complete = pin.record.layouts.filter(isComplete)
                pinned[pin.record.root]?.record.retained += complete
            }
        }
    }

    /// Newest first. Before there were epochs, a recovery could lower the log index, so time decides.
    private static func datasets(
        in versions: [SequencedClaims], _ writes: some Sequence<DraftRecovery.Source>,
        _ backup: PinsetState?
    ) -> [DatedDataset] {
        var all = versions.flatMap { part in
            part.catalog.datasets.map { ($0, part.time, part.sequence) }
        }
        all += writes.sorted { $0.saved.write.id < $1.saved.write.id }.map {
            ($0.saved.dataset, $0.time, $0.sequence)
        }
        if let backup {
            all += backup.datasets(limit: .max).map { ($0, backup.logTime, backup.appliedIndex) }
        }
        return all.sorted { ($0.1, $0.2) > ($1.1, $1.2) }.map {
            DatedDataset(dataset: $0.0, time: $0.1)
        }
    }

    /// A version whose attributes lack the record of a layer is recovered without them.
    private func withKnownAttributes(_ saved: SavedCatalog) -> SavedCatalog {
        var (catalog, seen) = (saved, Set<UploadID>())
        for index in catalog.claims.indices {
            catalog.claims[index].updateAttributes { attributes in
                let isKnown = (attributes.tree?.layers ?? []).allSatisfy(hasShardList)
                return isKnown && seen.insert(attributes.id).inserted ? attributes : nil
            }
        }
        return catalog
    }

    /// The draft writes whose shards are known.
    private mutating func recordedWrites() -> [DraftRecovery.Source] {
        var sources: [DraftRecovery.Source] = []
        var incomplete: [(SavedWrite, missingLayer: UploadID)] = []
        for (_, file) in files.sorted(by: { $0.key < $1.key }) {
            guard let layer = file.layer, let saved = layer.write else { continue }
            let source = DraftRecovery.Source(
                saved: saved, time: layer.time, sequence: layer.sequence)
            if let missing = saved.write.layers.first(where: { !hasShardList($0) }) {
                incomplete.append((saved, missing))
            } else {
                sources.append(source)
            }
        }
        // A leftover record of a write that was merged or compacted later is no loss.
        for (saved, missing) in incomplete {
            let hasSuccessor = sources.contains {
                $0.saved.draft.id == saved.draft.id
                    && $0.saved.write.firstSequence <= saved.write.firstSequence
                    && $0.saved.write.sequence >= saved.write.sequence
            }
            if hasSuccessor { continue }
            conflicts.append(
                .layerMissing(
                    missing, root: saved.write.run, name: saved.dataset.name,
                    draft: saved.draft.id.name))
        }
        return sources
    }

    private mutating func reportMissingLayers(of roots: [RootRecord]) {
        var reported: Set<CID> = []
        for root in roots where pinned[root.root] == nil {
            guard let missing = root.layout.layers.first(where: { files[$0] == nil }),
                reported.insert(root.root).inserted
            else { continue }
            conflicts.append(
                .layerMissing(missing, root: root.root, name: root.options.name, draft: nil))
        }
    }

    /// The pin with the layouts whose shards are known; `nil` without any, or if one is in use.
    private mutating func takeLayouts(of saved: SavedPin) -> SavedPin? {
        var pin = saved
        let layouts = pin.record.layouts.filter { $0.shardLists.allSatisfy(hasShardList) }
        guard let current = layouts.first, usedUploads.isDisjoint(with: pin.record.uploads) else {
            return nil
        }
        pin.record.layout = current
        pin.record.retained = Array(layouts.dropFirst())
        usedUploads.formUnion(pin.record.uploads)
        return pin
    }

    /// Replaces layouts that lack shards with a complete one of the same root. The newest record may
    /// come from a restored state, or name shards that had no redundancy yet.
    private mutating func preferCompleteLayouts() {
        var spare: [CID: ShardLayout] = [:]
        for (upload, file) in files.sorted(by: { $0.key < $1.key })
        where !usedUploads.contains(upload) {
            guard
                let layout = file.sequenced?.pin.record.layouts.first(where: { $0.upload == upload }
                ), isComplete(layout)
            else { continue }
            // One with unreachable blocks has everything that the others have.
            if spare[file.commit.root]?.hasOnlyReachableBlocks != false {
                spare[file.commit.root] = layout
            }
        }
        func repaired(_ saved: SavedPin) -> SavedPin {
            var pin = saved
            var complete = pin.record.layouts.filter(isComplete)
            let damaged = pin.record.layouts.filter { !isComplete($0) }
            if complete.isEmpty, let layout = spare.removeValue(forKey: pin.record.root) {
                complete = [layout]
            }
            guard let current = complete.first else { return saved }
            pin.record.layout = current
            // The loss of unreachable blocks is still reported.
            pin.record.retained =
                complete.dropFirst() + damaged.filter { !$0.hasOnlyReachableBlocks }
            return pin
        }
        let all = pinned.mapValues(repaired)
        pinned = all
    }

    private func hasShardList(_ id: UploadID) -> Bool {
        files[id] != nil || storedLayers.contains(id)
    }

    private func isComplete(_ layout: ShardLayout) -> Bool {
        layout.shardLists.allSatisfy { id in
            files[id]?.shards.allSatisfy { present.contains($0.description.cid) } ?? false
        }
    }
}
