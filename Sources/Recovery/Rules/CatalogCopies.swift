import Algorithms
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Every copy of each claim, dataset and draft write in some records and facts, and the rules that
/// merge them (RFC 0034). A rebuild and a late disk both use it.
struct CatalogCopies {
    private(set) var lineage = Lineage()
    private(set) var claims: [ClaimID: [RecordCopy<Claim>]] = [:]
    private(set) var datasets: [DatasetID: [RecordCopy<Dataset>]] = [:]
    private(set) var pins: [CID: [RecordCopy<SavedPin>]] = [:]
    private(set) var writes = DraftCopies()
    private(set) var owners: [String: RecordCopy<OwnerRecord>] = [:]
    /// One for each epoch, oldest first.
    private(set) var clusters: [RecordCopy<ClusterFact>] = []
    private(set) var deletions: [Int: [LogIndex]] = [:]
    /// Where a fact says that a claim exists.
    private var sightings: [Int: LogIndex] = [:]

    private var spread: Spread
    private let now: LogTime
    /// No lock that ends later has ended, even if the clock is fast.
    private let trusted: LogTime

    init(
        records: some Sequence<RootRecordFile>, facts: FactTable, on spread: Spread,
        at now: LogTime,
        trusted: LogTime?
    ) throws {
        (self.spread, self.now, self.trusted) = (spread, now, min(now, trusted ?? now))
        for fact in (facts.all(.formerCluster) + facts.all(.cluster)).sorted(by: {
            $0.sequence < $1.sequence
        }) {
            let cluster = try ClusterFact(fact)
            clusters.append(RecordCopy(value: cluster, position: fact.sequence))
            lineage.add(cluster.coverage, of: fact.sequence.epoch)
        }
        self.spread = spread.including(clusters.last?.value.holders ?? [])
        for fact in facts.all(.catalog) + facts.all(.formerDataset) { try add(fact) }
        for file in records { add(file) }
        noteOmittedClaims()
    }

    mutating func add(_ coverage: LogCoverage, of epoch: Int) { lineage.add(coverage, of: epoch) }

    // MARK: Rules

    /// The claim with all changes of its copies; it `isErased` if it was deleted.
    ///
    /// - Parameter current: The claim in a running state.
    func claim(_ id: ClaimID, with current: RecordCopy<Claim>? = nil) -> (
        claim: Claim, conflicts: [String]
    )? {
        let all = ((claims[id] ?? []) + [current].compactMap(\.self)).newestOfEachEpoch()
        guard let newest = all.first else { return nil }
        let ends = openDeletions(of: id.rawValue, besides: all.map(\.position))
        let copies = all.filter { copy in
            copy.value.root == newest.value.root
                && !ends.contains { $0.epoch == copy.position.epoch && $0 >= copy.position }
        }
        var (claim, conflicts) =
            copies.isEmpty
            ? (newest.value, []) : lineage.merged(copies, of: id.rawValue, on: spread)
        for copy in copies where copies.count > 1 { claim.keepAttributes(of: copy.value) }
        // A later epoch may have repeated a lock without the redundancy that it had then.
        var locks: Set<LogTime?> = []
        for copy in copies.reversed()
        where copies.count > 1 && locks.insert(copy.value.lockedUntil).inserted {
            // The newest copy may have a lock that an earlier epoch has released.
            let isOutdated = copy.position == newest.position && !claim.isLive
            if copy.value.lockedUntil ?? .zero > (isOutdated ? now : trusted) {
                claim.keepLock(of: copy.value, on: spread)
            }
        }
        claim.applyProtection()
        guard let end = ends.max(), copies.isEmpty || !outlives(claim, ends, copies[0].position)
        else {
            return (claim, conflicts)
        }
        claim.erase(at: end)
        return (claim, [])
    }

    /// The dataset with all changes of its copies. Content keeps even a deleted one.
    func dataset(_ id: DatasetID, with current: RecordCopy<Dataset>? = nil) -> (
        dataset: Dataset, isDeleted: Bool, conflicts: [String]
    )? {
        let all = ((datasets[id] ?? []) + [current].compactMap(\.self)).newestOfEachEpoch()
        guard let newest = all.first else { return nil }
        let copies = all.filter { $0.value.createdAt == newest.value.createdAt }
        var (dataset, conflicts) = lineage.merged(copies, of: id.rawValue, on: spread)
        // No number is issued twice.
        for other in copies.map(\.value) where other.lastNumber > dataset.lastNumber {
            (dataset.lastNumber, dataset.gaps) = (other.lastNumber, other.gaps)
        }
        let ends = openDeletions(of: id.rawValue, besides: all.map(\.position))
        return (dataset, !ends.isEmpty, conflicts)
    }

    /// The quota of each owner that was set last. Without a position, the newest fact decides.
    var quotas: [OwnerRecord] {
        (clusters.last?.value.limited ?? [])
            + clusters.dropLast().flatMap(\.value.limited).filter { $0.quotaPosition != nil }
    }

    /// The deletions that no later recovery has seen. One that it has seen and overruled is settled.
    private func openDeletions(of id: Int, besides copies: [LogIndex]) -> [LogIndex] {
        let observers = copies + [sightings[id]].compactMap(\.self)
        return (deletions[id] ?? []).filter { end in
            !observers.contains { $0.epoch > end.epoch && lineage.hasSeen(end, of: id, at: $0) }
        }
    }

    /// A deletion wins over an unchanged claim, whatever its old tag or lock said. A lock that is
    /// still in force beats it, and so does a later change that it has not seen.
    private func outlives(_ claim: Claim, _ ends: [LogIndex], _ newest: LogIndex) -> Bool {
        let isLater = ends.allSatisfy { $0.epoch > newest.epoch }
        if claim.lockedUntil ?? .zero > (isLater ? trusted : now) { return true }
        // Every epoch states the deletions that it has inherited again, so only the first is dated.
        let first = deletions[claim.id.rawValue]?.min()?.epoch ?? 0
        return claim.confirmations.contains { change in
            change.epoch > first
                && !ends.contains { lineage.hasSeen(change, of: claim.id.rawValue, at: $0) }
        }
    }

    // MARK: Collecting

    private mutating func add(_ fact: Fact) throws {
        guard let id = fact.catalogID else { return }
        switch try CatalogFact(fact) {
        case .claim: sightings[id] = fact.sequence
        case .deleted:
            deletions[id, default: []].append(fact.sequence)
            writes.addDeletion(of: DatasetID(rawValue: id), at: fact.sequence)
        case .dataset(let saved):
            add(saved.dataset, at: fact.sequence)
            add(saved.owner, at: fact.sequence)
            writes.add(saved, at: fact.sequence)
        }
    }

    private mutating func add(_ file: RootRecordFile) {
        let position = file.sequence
        if let saved = file.layer?.write {
            add(saved.dataset, at: position)
            add(saved.owner, at: position)
            writes.add(RecordCopy(value: saved, position: position))
        }
        guard let part = file.sequenced.flatMap(SequencedClaims.init) ?? file.claim else { return }
        if let pin = file.sequenced?.pin {
            pins[pin.record.root, default: []].append(RecordCopy(value: pin, position: position))
        }
        for claim in part.catalog.claims {
            claims[claim.id, default: []].append(RecordCopy(value: claim, position: position))
        }
        for dataset in part.catalog.datasets { add(dataset, at: position) }
        for owner in part.catalog.owners { add(owner, at: position) }
        writes.addBounds(in: part)
    }

    private mutating func add(_ dataset: Dataset, at position: LogIndex) {
        let copies = (datasets[dataset.id] ?? []) + [RecordCopy(value: dataset, position: position)]
        datasets[dataset.id] = copies.newestOfEachEpoch()
    }

    private mutating func add(_ owner: OwnerRecord?, at position: LogIndex) {
        guard let owner, owners[owner.id].map({ $0.position < position }) ?? true else { return }
        owners[owner.id] = RecordCopy(value: owner, position: position)
    }

    /// Facts can lag. A later record of the root in the same epoch that omits a claim has deleted it.
    private mutating func noteOmittedClaims() {
        for (root, copies) in pins where copies.count > 1 {
            pins[root] = copies.sorted { $0.position > $1.position }
        }
        for (id, copies) in claims {
            for copy in copies.newestOfEachEpoch() {
                guard
                    let listing = pins[copy.value.root]?.first(where: {
                        $0.position.epoch == copy.position.epoch
                    }), listing.position > copy.position, let saved = listing.value.catalog,
                    !saved.claims.contains(where: { $0.id == id }), !saved.lists(other: id)
                else { continue }
                deletions[id.rawValue, default: []].append(listing.position)
            }
        }
    }
}

extension SavedCatalog {
    /// A root can have millions of claims.
    fileprivate func lists(other id: ClaimID) -> Bool {
        otherClaims[otherClaims.partitioningIndex { $0 >= id }...].first == id
    }
}
