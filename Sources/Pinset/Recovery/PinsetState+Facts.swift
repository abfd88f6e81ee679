import Algorithms
import Multiformats

/// The IDs whose facts the last commands have changed. Never saved.
struct RecentFacts: Sendable {
    private static let limit = 8192

    /// Earlier changes are forgotten.
    private(set) var start = LogIndex.beforeFirst
    private(set) var changes: [(index: LogIndex, id: Int)] = []

    mutating func note(_ ids: [Int], at index: LogIndex) {
        changes += ids.map { (index, $0) }
        guard changes.count > Self.limit else { return }
        let count = changes.count - Self.limit / 2
        start = changes[count - 1].index
        changes.removeFirst(count)
    }
}

/// Derives the facts about claims and datasets, so that any peer can write them at any time.
extension PinsetState {
    /// The facts that may have changed after a position; `nil` if that is too long ago.
    package func catalogFacts(changedAfter index: LogIndex) -> [Fact]? {
        guard index >= max(recentFacts.start, catalog.loadedIndex) else { return nil }
        let first = recentFacts.changes.partitioningIndex { $0.index > index }
        return Set(recentFacts.changes[first...].map(\.id)).sorted().map(catalogFact)
    }

    /// Whether a claim, a dataset or a draft write may have ended after a position. Only a fact
    /// tells a recovery that its records are obsolete.
    package func hasEnds(after index: LogIndex) -> Bool {
        guard index >= max(recentFacts.start, catalog.loadedIndex) else { return true }
        let first = recentFacts.changes.partitioningIndex { $0.index > index }
        return recentFacts.changes[first...].contains {
            let id = DatasetID(rawValue: $0.id)
            return dataset(id) == nil || draftEnds[id] ?? .beforeFirst > index
        }
    }

    /// The facts about the lowest IDs above `id`.
    package func catalogFacts(above id: Int, limit: Int) -> [Fact] {
        let ids = sequence(first: id) { recoveries.firstDecided(from: $0 + 1) }.dropFirst()
        return ids.prefix(limit).prefix { $0 <= catalog.lastID }.map(catalogFact)
    }

    private func catalogFact(about id: Int) -> Fact {
        guard let dataset = dataset(DatasetID(rawValue: id)) else {
            let fate: CatalogFact = claim(ClaimID(rawValue: id)) == nil ? .deleted : .claim
            return fate.fact(about: id, at: appliedIndex)
        }
        let saved = SavedDataset(
            dataset: dataset, owner: dataset.owner.flatMap { owner($0) },
            draftEnd: draftEnds[dataset.id] ?? .beforeFirst,
            bounds: DraftBounds(of: dataset.id, in: self))
        return CatalogFact.dataset(saved).fact(about: id, at: appliedIndex)
    }

    /// Gives a rebuilt state the modes and drains of the lost one, outside the log.
    package mutating func resumeModesAndDrains(of cluster: ClusterFact) {
        modes = Set(cluster.modes)
        for holder in holders {
            // A peer that continues alone has nowhere to move its shards.
            let isDraining = holders.count > 1 && cluster.draining.contains(holder.peer)
            holderTable.update(holder.peer) { $0.isDraining = isDraining }
        }
        updateSites()
    }

    /// Gives a rebuilt state the quotas of the lost one, outside the log.
    package mutating func resumeQuotas(of limited: [OwnerRecord]) {
        for var record in allOwners {
            (record.quotaByteCount, record.quotaPosition) = (nil, nil)
            accessTable.save(record)
        }
        for saved in limited { resumeQuota(of: saved) }
    }

    /// Keeps the quota that was set last.
    mutating func resumeQuota(of saved: OwnerRecord) {
        var record = owner(saved.id) ?? owner(named: saved.name) ?? saved
        guard saved.quotaPosition ?? .beforeFirst >= record.quotaPosition ?? .beforeFirst else {
            return
        }
        record.tokens = record.tokens.filter { [nil, record.id].contains(owners.byToken[$0]) }
        (record.quotaByteCount, record.quotaPosition) = (saved.quotaByteCount, saved.quotaPosition)
        record.hasLostTokens = saved.tokens.contains { tokens[$0] == nil }
        accessTable.save(record)
    }

    /// Call it before a draft is replaced.
    mutating func noteEndedWrites(replacedBy draft: Draft) {
        guard rules.hasEpochs, let previous = self.draft(draft.id) else { return }
        let start = draft.writes.first?.firstSequence ?? .max
        guard let last = previous.writes.prefix(while: { $0.sequence < start }).last else { return }
        let isCopy = rules.recordsChangePositions && catalog.changePosition == nil
        let end = isCopy ? LogIndex(rawValue: UInt64(last.sequence)) : appliedIndex
        draftEnds[draft.id.dataset] = max(end, draftEnds[draft.id.dataset] ?? end)
        dirty.draftEnds.append(draft.id.dataset)
    }

    /// Call it before the changed rows are drained.
    mutating func noteChangedFacts() {
        guard rules.hasEpochs else { return }
        for id in catalog.dirtyDatasets where dataset(id) == nil && draftEnds[id] != nil {
            draftEnds[id] = nil
            dirty.draftEnds.append(id)
        }
        let claims = catalog.dirtyClaims.filter { claim($0) == nil }.map(\.rawValue)
        let datasets = catalog.dirtyDatasets.union(dirty.draftEnds).map(\.rawValue)
        recentFacts.note(claims + datasets, at: appliedIndex)
    }

    /// The keys of the table `recovery`: `nil` for the history, and datasets for their draft ends.
    var recoveryRowKeys: [DatasetID?] { [nil] + draftEnds.keys.sorted() }

    func recoveryRow(_ key: DatasetID?) -> CBOR? {
        guard let key else { return recoveries == RecoveryHistory() ? nil : recoveries.wire }
        return dataset(key) == nil ? nil : draftEnds[key]?.wire
    }

    mutating func restoreRecoveryRow(key: [UInt8], _ value: CBOR) throws(WireError) {
        if key.isEmpty {
            recoveries = try RecoveryHistory(wire: value)
        } else if key.count == 8, let id = Int(exactly: BigEndian.word(key)) {
            draftEnds[DatasetID(rawValue: id)] = try LogIndex(wire: value)
        } else {
            throw .badValue(what: "row key of a draft end")
        }
    }
}
