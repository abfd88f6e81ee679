import Multiformats
import Pinset

/// Reconstructs claims, datasets, drafts and owners from pins and writes that were saved at different times.
struct CatalogRecovery {
    /// One description of a root.
    struct Source {
        var pin: SavedPin
        var time: LogTime
        /// `nil` for a record that precedes its commit, or is from cluster version 1.
        var sequence: LogIndex?
        var request: ClaimRequest?
        var draftBounds: [DraftBounds] = []
    }

    /// The sources' pins with the IDs of the recovered claims in their layouts.
    private(set) var pins: [SavedPin] = []
    private(set) var drafts: [Draft] = []
    private var owners = OwnerRecovery()
    private var datasets: DatasetRecovery
    private var claims: [CID: [Claim]] = [:]
    private var usedIDs: Set<ClaimID> = []
    /// The expiries that repeated adds have extended.
    private var lifetimes: [ClaimID: LogTime?] = [:]

    var catalog: SavedCatalog {
        var catalog = datasets.catalog
        catalog.claims += claims.values.joined().filter(\.options.name.isEmpty)
        for index in catalog.claims.indices {
            guard let end = lifetimes[catalog.claims[index].id] else { continue }
            catalog.claims[index].options.expireAt = end
        }
        catalog.owners = owners.owners
        return catalog
    }

    var conflicts: [RecoveryConflict] {
        var seen: Set<RecoveryConflict> = []
        return owners.aliases.sorted { $0.key < $1.key }.map {
            .ownerJoined($0.key, with: $0.value)
        }
            + datasets.conflicts.filter { seen.insert($0).inserted }
    }

    /// - Parameter sources: No two have a claim or a layout in common.
    init(_ sources: [Source], writes: [DraftRecovery.Source], backup: PinsetState?) {
        let pending = DraftRecovery(writes, versions: sources).drafts
        let written = pending.joined().sorted { $0.saved.write.id < $1.saved.write.id }
        // Compared by time, because a recovery can lower the log index.
        let claimed = sources.filter { $0.pin.catalog != nil }.sorted {
            ($0.time, $0.sequence ?? .beforeFirst) > ($1.time, $1.sequence ?? .beforeFirst)
        }
        let catalogs = claimed.compactMap(\.pin.catalog)
        let backedUp = backup?.datasets(limit: .max) ?? []
        let claimIDs = catalogs.flatMap(\.claims).map { max($0.id.rawValue, $0.rank) }
        let described =
            claimed.flatMap { source in
                (source.pin.catalog?.datasets ?? []).map { (dataset: $0, time: source.time) }
            } + written.map { (dataset: $0.saved.dataset, time: $0.time) }
        let datasetIDs = (described.map(\.dataset) + backedUp).map(\.id.rawValue)
        datasets = DatasetRecovery(lastID: (claimIDs + datasetIDs).max() ?? 0)

        // The tokens come from the backup, so its owners take precedence.
        for owner in backup?.ownersAtVersion3 ?? [] { owners.add(owner) }
        for owner in catalogs.flatMap(\.owners) + written.compactMap(\.saved.owner) {
            owners.add(owner)
        }
        addDatasets(described, and: backedUp, savedAt: backup?.logTime ?? .zero)
        for source in claimed { addClaims(of: source.pin) }
        for source in sources.filter({ $0.pin.catalog == nil }).sorted(by: Self.wasAddedEarlier) {
            addClaim(for: source)
        }
        drafts = pending.compactMap { draft(of: $0.map(\.saved)) }.sorted { $0.id < $1.id }
    }

    private func draft(of writes: [SavedWrite]) -> Draft? {
        guard let last = writes.last, let dataset = datasets.id(of: last.dataset) else {
            return nil
        }
        var draft = last.draft
        draft.id = DraftID(dataset: dataset, name: draft.id.name)
        draft.writes = writes.map(\.write)
        return draft
    }

    private static func wasAddedEarlier(_ left: Source, _ right: Source) -> Bool {
        func key(_ source: Source) -> (Int, LogIndex, LogTime, CID) {
            let record = source.pin.record
            return (
                source.sequence == nil ? 1 : 0, record.addedIndex ?? .beforeFirst, record.pinnedAt,
                record.root
            )
        }
        return key(left) < key(right)
    }

    private mutating func addDatasets(
        _ described: [(dataset: Dataset, time: LogTime)], and backedUp: [Dataset],
        savedAt backupTime: LogTime
    ) {
        var saved = described.sorted { $0.time > $1.time }
        let used = Set(saved.map { DatasetRecovery.Origin($0.dataset) })
        let isUsed = { (dataset: Dataset) in used.contains(DatasetRecovery.Origin(dataset)) }
        saved.insert(
            contentsOf: backedUp.filter(isUsed).map { (dataset: $0, time: backupTime) },
            at: saved.firstIndex { $0.time < backupTime } ?? saved.endIndex)
        for (var dataset, time) in saved {
            dataset.owner = owners.current(dataset.owner)
            datasets.add(dataset, savedAt: time)
        }
        // A dataset without a version or draft has no record, but keeps its numbering and policy.
        for var dataset in backedUp where !isUsed(dataset) && !dataset.isRemoved {
            dataset.owner = owners.current(dataset.owner)
            if datasets.contains(name: dataset.name, owner: dataset.owner) { continue }
            datasets.add(dataset, savedAt: backupTime)
        }
    }

    private mutating func addClaims(of saved: SavedPin) {
        var pin = saved
        let isKnownRoot = claims[saved.record.root] != nil
        for var claim in saved.catalog?.claims ?? [] {
            let savedID = claim.id
            claim.options.owner = owners.current(claim.owner)
            if isKnownRoot, claim.version == nil, let existing = extendEquivalent(of: claim) {
                pin.replaceKeeper(savedID, with: existing)
                continue
            }
            if !usedIDs.insert(savedID).inserted {
                claim.id = ClaimID(rawValue: datasets.makeID())
                pin.replaceKeeper(savedID, with: claim.id)
            }
            claims[claim.root, default: []].append(claim)
            if let dataset = saved.catalog?.datasets.first(where: {
                $0.id == claim.version?.dataset
            }) {
                datasets.add(claim, of: DatasetRecovery.Origin(dataset))
            }
        }
        // Layers must not be shared with another dataset that gets the same ID.
        pin.updateLayouts { layout in
            let lineage = saved.catalog?.datasets.first { $0.id == layout.lineage }
            layout.lineage = lineage.flatMap(datasets.id(of:))
        }
        pins.append(pin)
    }

    private mutating func addClaim(for source: Source) {
        var pin = source.pin
        var claim = Claim(ClaimID(rawValue: datasets.makeID()), for: pin)
        claim.options.owner = owners.current(claim.owner)
        let existing = extendEquivalent(of: claim)
        pin.updateKeepers { _ in [existing ?? claim.id] }
        pins.append(pin)
        guard existing == nil else { return }
        claims[claim.root, default: []].append(claim)
        if claim.options.name.isEmpty { return }
        datasets.add(
            unnumbered: claim, request: source.request, isMigrated: source.sequence != nil)
    }

    /// Finds a live claim that a live one would repeat, and gives it the later of their expiries.
    private mutating func extendEquivalent(of claim: Claim) -> ClaimID? {
        let existing = claims[claim.root]?.first {
            $0.isLive && $0.owner == claim.owner && $0.options.name == claim.options.name
        }
        guard let existing, claim.isLive else { return nil }
        let current = lifetimes[existing.id] ?? existing.options.expireAt
        let later = current.flatMap { end in claim.options.expireAt.map { max(end, $0) } }
        lifetimes.updateValue(later, forKey: existing.id)
        return existing.id
    }
}

extension SavedPin {
    fileprivate mutating func replaceKeeper(_ old: ClaimID, with new: ClaimID) {
        updateKeepers { $0.map { $0 == old ? new : $0 } }
    }

    fileprivate mutating func updateKeepers(_ change: ([ClaimID]) -> [ClaimID]) {
        updateLayouts { $0.keepers = change($0.keepers) }
    }

    fileprivate mutating func updateLayouts(_ change: (inout ShardLayout) -> Void) {
        change(&record.layout)
        for index in record.retained.indices { change(&record.retained[index]) }
    }
}
