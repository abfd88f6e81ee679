import Multiformats
import Pinset
import ShardPlanner

/// A description of a dataset, and when it was current.
struct DatedDataset {
    var dataset: Dataset
    let time: LogTime
}

/// Reconstructs claims, datasets, drafts and owners from pins and writes that were saved at different times.
struct CatalogRecovery {
    /// One description of a root.
    struct Source {
        var pin: SavedPin
        var time: LogTime
        /// `nil` for a record that precedes its commit, or is from cluster version 1.
        var sequence: LogIndex?
        var request: ClaimRequest?
        /// From the root's record and from their own. Empty before cluster version 3.
        var claims: [SequencedClaims] = []
        /// Those whose own record is gone.
        var missingClaims: [ClaimID] = []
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

    /// - Parameters:
    ///   - sources: No two have a claim or a layout in common.
    ///   - described: Of two datasets with one name, or two owners, the first takes precedence.
    ///   - lastID: New IDs are higher than this too.
    init(
        _ sources: [Source], drafts pending: [[SavedWrite]], datasets described: [DatedDataset],
        owners known: [OwnerRecord], lastID: Int
    ) {
        let claimed = sources.filter { !$0.claims.isEmpty }.sorted {
            ($0.time, $0.sequence ?? .beforeFirst) > ($1.time, $1.sequence ?? .beforeFirst)
        }
        let parts = claimed.enumerated().flatMap { number, source in
            source.claims.map { (pin: number, saved: $0) }
        }.sorted { ($0.saved.time, $0.saved.sequence) > ($1.saved.time, $1.saved.sequence) }
        let catalogs = parts.map(\.saved.catalog)
        let ids =
            catalogs.flatMap(\.claims).map { max($0.id.rawValue, $0.rank) }
            + described.map(\.dataset.id.rawValue)
        datasets = DatasetRecovery(lastID: max(lastID, ids.max() ?? 0))
        for owner in known + catalogs.flatMap(\.owners) + pending.joined().compactMap(\.owner) {
            owners.add(owner)
        }
        addDatasets(
            described, usedBy: catalogs.flatMap(\.datasets) + pending.joined().map(\.dataset))
        pins = claimed.map(\.pin)
        let newest = Dictionary(zip(pins.map(\.record.root), pins.indices)) { first, _ in first }
        // A root's later sources may repeat the plain pins of its newest one.
        let isFirst = { (pin: Int) in newest[claimed[pin].pin.record.root] == pin }
        for part in parts.filter({ isFirst($0.pin) }) + parts.filter({ !isFirst($0.pin) }) {
            addClaims(of: part.saved.catalog, toPin: part.pin, isKnownRoot: !isFirst(part.pin))
        }
        for (number, source) in claimed.enumerated() { updateLineages(ofPin: number, from: source) }
        for source in sources.filter(\.claims.isEmpty).sorted(by: Self.wasAddedEarlier) {
            addClaim(for: source)
        }
        datasets.resolveTags()
        drafts = pending.compactMap(draft).sorted { $0.id < $1.id }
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

    private mutating func addDatasets(_ described: [DatedDataset], usedBy content: [Dataset]) {
        let used = Set(content.map(DatasetRecovery.Origin.init))
        let isUsed = { (dated: DatedDataset) in used.contains(DatasetRecovery.Origin(dated.dataset))
        }
        // A dataset without a version or draft has no record, but keeps its numbering and policy.
        for var dated in described.filter(isUsed)
            + described.filter({ !isUsed($0) && !$0.dataset.isRemoved })
        {
            dated.dataset.owner = owners.current(dated.dataset.owner)
            if isUsed(dated)
                || !datasets.contains(name: dated.dataset.name, owner: dated.dataset.owner)
            {
                datasets.add(dated.dataset, savedAt: dated.time)
            }
        }
    }

    private mutating func addClaims(of saved: SavedCatalog, toPin pin: Int, isKnownRoot: Bool) {
        for var claim in saved.claims {
            let savedID = claim.id
            claim.options.owner = owners.current(claim.owner)
            if isKnownRoot, claim.version == nil, let existing = extendEquivalent(of: claim) {
                pins[pin].replaceKeeper(savedID, with: existing)
                continue
            }
            if !usedIDs.insert(savedID).inserted {
                claim.id = ClaimID(rawValue: datasets.makeID())
                pins[pin].replaceKeeper(savedID, with: claim.id)
            }
            claims[claim.root, default: []].append(claim)
            if let dataset = saved.datasets.first(where: { $0.id == claim.version?.dataset }) {
                datasets.add(claim, of: DatasetRecovery.Origin(dataset))
            }
        }
    }

    /// Layers must not be shared with another dataset that gets the same ID.
    private mutating func updateLineages(ofPin pin: Int, from source: Source) {
        let saved = source.claims.flatMap(\.catalog.datasets)
        pins[pin].updateLayouts { [datasets] layout in
            layout.lineage = saved.first { $0.id == layout.lineage }.flatMap(datasets.id(of:))
        }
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

extension CatalogRecovery.Source {
    /// Joins a root's record with those of its claims.
    ///
    /// Only the root's record decides which claims exist, so a leftover record revives none.
    init(_ saved: SequencedPin, claimRecord: (UploadID) -> SequencedClaims?) {
        self.init(pin: saved.pin, time: saved.time, sequence: saved.sequence)
        claims = SequencedClaims(saved).map { [$0] } ?? []
        let root = saved.pin.record.root
        for id in saved.pin.catalog?.otherClaims ?? [] {
            guard let part = claimRecord(id.recordID(on: root)), part.catalog.claims[0].root == root
            else {
                missingClaims.append(id)
                continue
            }
            claims.append(part)
        }
    }
}

extension SavedPin {
    fileprivate mutating func replaceKeeper(_ old: ClaimID, with new: ClaimID) {
        updateLayouts { $0.replaceClaim(old, with: new) }
    }

    fileprivate mutating func updateKeepers(_ change: ([ClaimID]) -> [ClaimID]) {
        updateLayouts { $0.keepers = change($0.keepers) }
    }

    fileprivate mutating func updateLayouts(_ change: (inout ShardLayout) -> Void) {
        change(&record.layout)
        for index in record.retained.indices { change(&record.retained[index]) }
    }
}
