import Multiformats
import Pinset
import ShardPlanner

/// One description of each root, dataset and draft, merged from all copies on disks that have facts.
struct RecordMerge {
    private(set) var sources: [CatalogRecovery.Source] = []
    /// Of two with one name, the first keeps it.
    private(set) var datasets: [DatedDataset] = []
    private(set) var drafts: [[SavedWrite]] = []
    let owners: [OwnerRecord]
    private(set) var deleted: Set<Int> = []
    /// What the result includes, or has a successor of.
    private(set) var spans: [LogCoverage.Span] = []
    private(set) var conflicts: [RecoveryConflict] = []

    private let copies: CatalogCopies
    private let strength: ([UploadID]) -> LayoutStrength

    /// - Parameter strength: Of these layers together.
    init(
        _ copies: CatalogCopies, at time: LogTime,
        strength: @escaping ([UploadID]) -> LayoutStrength
    ) {
        (self.copies, self.strength) = (copies, strength)
        owners = copies.owners.values.sorted {
            ($0.position, $0.value.id) > ($1.position, $1.value.id)
        }
        .map(\.value)
        deleted = Set(copies.deletions.keys)
        for (id, ends) in copies.deletions.sorted(by: { $0.key < $1.key }) {
            spans += ends.map { .init(copyOf: id, at: $0) }
        }
        let claims = mergeClaims()
        let found = copies.writes.drafts(in: copies.lineage, strength: strength)
        (drafts, spans) = (found.drafts, spans + found.seen + copies.writes.endedSpans)
        conflicts += found.conflicts
        let datasets = mergeDatasets(of: claims, at: time)
        let byRoot = Dictionary(grouping: claims, by: \.root)
        for root in Set(byRoot.keys).union(copies.pins.keys).sorted() {
            addSource(for: root, byRoot[root] ?? [], datasets: datasets)
        }
    }

    private mutating func mergeClaims() -> [Claim] {
        copies.claims.sorted { $0.key < $1.key }.compactMap { id, all in
            spans += all.newestOfEachEpoch().map { .init(copyOf: id.rawValue, at: $0.position) }
            guard let (merged, settings) = copies.claim(id), !merged.isErased else {
                deleted.insert(id.rawValue)
                return nil
            }
            var claim = merged
            deleted.remove(id.rawValue)
            conflicts += settings.map { .changedTwice($0, of: claim.reference) }
            claim.updateAttributes { withBestLayers($0, among: all) }
            return claim
        }
    }

    private func withBestLayers(_ attributes: VersionAttributes, among all: [RecordCopy<Claim>])
        -> VersionAttributes
    {
        let alternatives = all.flatMap { copy in
            [copy.value.version?.attributes, copy.value.version?.amendedAttributes].compactMap(
                \.self
            )
            .filter { $0.id == attributes.id }.map {
                RecordCopy(value: $0, position: copy.position)
            }
        }
        return copies.lineage.ranked(alternatives) { strength($0.tree?.layers ?? []) }.first?.value
            ?? attributes
    }

    private mutating func mergeDatasets(of claims: [Claim], at time: LogTime) -> [DatasetID:
        Dataset]
    {
        let written = drafts.map { $0[0].draft.id }
        let used = Set(claims.compactMap(\.version?.dataset) + written.map(\.dataset))
        let active = Set(
            claims.filter(\.isLive).compactMap(\.version?.dataset)
                + written.filter { !$0.isInternal }.map(\.dataset))
        var merged: [(dataset: Dataset, position: LogIndex)] = []
        for (id, all) in copies.datasets.sorted(by: { $0.key < $1.key }) {
            spans += all.map { .init(copyOf: id.rawValue, at: $0.position) }
            guard let (found, isDeleted, settings) = copies.dataset(id),
                !isDeleted || used.contains(id)
            else { continue }
            var dataset = found
            deleted.remove(id.rawValue)
            dataset.isRemoved = (dataset.isRemoved || isDeleted) && !active.contains(id)
            conflicts += settings.map { .changedTwice($0, of: dataset.name) }
            merged.append((dataset, all[0].position))
        }
        datasets = merged.sorted {
            ($0.dataset.namingPosition.epoch, $0.position) > (
                $1.dataset.namingPosition.epoch, $1.position
            )
        }.map { DatedDataset(dataset: $0.dataset, time: time) }
        return Dictionary(uniqueKeysWithValues: merged.map { ($0.dataset.id, $0.dataset) })
    }

    private mutating func addSource(
        for root: CID, _ claims: [Claim], datasets: [DatasetID: Dataset]
    ) {
        let listed = (copies.pins[root] ?? []).newestOfEachEpoch().flatMap {
            $0.value.catalog?.otherClaims ?? []
        }
        let missing = Set(listed).filter {
            copies.claims[$0] == nil && !deleted.contains($0.rawValue)
        }
        let pin = bestPin(of: root)
        let count = missing.count + (pin == nil ? claims.count : 0)
        if count > 0 { conflicts.append(.claimsMissing(count: count, root: root)) }
        guard let pin, !claims.isEmpty else { return }
        let parts = claims.map { claim in
            var catalog = SavedCatalog()
            catalog.claims = [claim]
            catalog.datasets = claim.version.flatMap { datasets[$0.dataset] }.map { [$0] } ?? []
            // A number stays with the version that got it last.
            return SequencedClaims(catalog, at: LogIndex(rawValue: UInt64(claim.rank)), time: .zero)
        }
        sources.append(.init(pin: pin, time: .zero, sequence: .beforeFirst, claims: parts))
    }

    /// Layouts are alternatives. The daemon releases the others once it has verified the first.
    private func bestPin(of root: CID) -> SavedPin? {
        let ranked = copies.lineage.ranked(copies.pins[root] ?? []) { pin in
            pin.record.layouts.map { strength($0.shardLists) }.max() ?? .unreadable
        }
        guard var pin = ranked.first?.value else { return nil }
        var layouts = pin.record.layouts
        for layout in ranked.dropFirst().filter(\.isCurrent).flatMap(\.value.record.layouts) {
            if let index = layouts.firstIndex(where: { $0.upload == layout.upload }) {
                layouts[index].keepers = Set(layouts[index].keepers + layout.keepers).sorted()
            } else if strength(layout.shardLists).isComplete || !layout.keepers.isEmpty {
                layouts.append(layout)
            }
        }
        (pin.record.layout, pin.record.retained) = (layouts[0], Array(layouts.dropFirst()))
        return pin
    }
}
