import Multiformats
import Pinset
import ShardStorage

/// A description of a dataset, and when it was current.
struct DatedDataset {
    var dataset: Dataset
    let time: LogTime
    let sequence: LogIndex
}

/// What the facts on the disks add to the root records: deletions, ended draft writes and policies.
///
/// There are none before cluster version 4.
struct RecoveredFacts {
    /// When the deletion of each claim and dataset was recorded.
    private(set) var deleted: [Int: LogIndex] = [:]
    private(set) var cluster: ClusterFact?
    private(set) var isEmpty = true
    private var byID: [DatasetID: (saved: SavedDataset, sequence: LogIndex)] = [:]
    /// The copy of each locked claim with the latest lock.
    private var locks: [ClaimID: Claim] = [:]
    /// The holders of all epochs, the newest last.
    private(set) var holders: [ClusterFact.Holder] = []
    /// The copies that the earlier recoveries have not seen, oldest first.
    private var lateClaims: [ClaimID: [(claim: Claim, epoch: Int)]] = [:]
    private var lateByID: [DatasetID: [(saved: SavedDataset, sequence: LogIndex)]] = [:]
    private var lastEpoch = 0
    /// What the records and facts cover.
    private(set) var spans: [RecoveryTail.Span] = []

    init() {}

    /// - Parameter backup: Counts like a disk that was disconnected when it was taken.
    init(_ found: FactTable, records: [RootRecordFile], backup: PinsetState?, at time: LogTime)
        throws
    {
        guard !found.isEmpty else { return }
        isEmpty = false
        var table = found
        table.merge(backup?.catalogFacts(above: 0, limit: .max) ?? [])
        for fact in table.all(.catalog) {
            switch try CatalogFact(fact) {
            case .claim: break
            case .deleted: deleted[Int(clamping: fact.key)] = fact.sequence
            case .dataset(let saved): byID[saved.dataset.id] = (saved, fact.sequence)
            }
        }
        cluster = try table[.cluster, 0].map(ClusterFact.init)
        lastEpoch = table[.cluster, 0]?.sequence.epoch ?? 0
        let byAge = { (kind: Fact.Kind) in table.all(kind).sorted { $0.sequence < $1.sequence } }
        holders = try (byAge(.formerCluster) + byAge(.cluster)).flatMap {
            try ClusterFact($0).holders
        }
        spans = records.flatMap(\.spans) + table.all(.catalog).flatMap(\.spans)
        spans += Self.committedWrites(in: records)
        spans += deleted.sorted { $0.key < $1.key }.map {
            .init(writesTo: $0.key, through: $0.value)
        }
        for fact in byAge(.catalog) + byAge(.formerDataset) {
            guard case .dataset(let saved) = try CatalogFact(fact) else { continue }
            let copy = RecoveryTail.Span(copyOf: saved.dataset.id.rawValue, at: fact.sequence)
            spans += [
                copy,
                .init(
                    writesTo: saved.dataset.id.rawValue, through: saved.draftEnd,
                    besides: saved.bounds),
            ]
            guard fact.kind == .formerDataset, wasMissed(fact.sequence, [copy]) else { continue }
            lateByID[saved.dataset.id, default: []].append((saved, fact.sequence))
        }
        let trusted = min(time, table.trustedTime ?? time)
        for file in records.sorted(by: { $0.sequence < $1.sequence }) {
            for claim in file.claims { add(claim, recordedAt: file.sequence, now: trusted) }
        }
    }

    /// A version may have committed the writes before it, and the fact may lag. The record of the
    /// newest version shows which writes are still in their drafts.
    private static func committedWrites(in records: [RootRecordFile]) -> [RecoveryTail.Span] {
        var newest: [DatasetID: Int] = [:]
        for file in records {
            for version in file.claims.compactMap(\.version) {
                newest[version.dataset] = max(newest[version.dataset] ?? 0, version.number)
            }
        }
        return records.flatMap { file in
            file.claims.compactMap(\.version).compactMap { version -> RecoveryTail.Span? in
                let bounds = file.draftBounds.first { $0.dataset == version.dataset }
                guard bounds != nil || version.number == newest[version.dataset] else { return nil }
                return .init(
                    writesTo: version.dataset.rawValue, through: file.sequence, besides: bounds)
            }
        }
    }

    private mutating func add(_ claim: Claim, recordedAt sequence: LogIndex, now: LogTime) {
        if wasMissed(sequence, [.init(copyOf: claim.id.rawValue, at: sequence)]) {
            lateClaims[claim.id, default: []].append((claim, sequence.epoch))
        }
        // A later epoch may not have seen the lock, and may even have deleted the version.
        guard let end = claim.lockedUntil, end > now else { return }
        if end > locks[claim.id]?.lockedUntil ?? .zero { locks[claim.id] = claim }
        for case let id? in [claim.id.rawValue, claim.version?.dataset.rawValue]
        where deleted[id]?.epoch ?? 0 > sequence.epoch {
            deleted[id] = nil
        }
    }

    /// Whether an earlier recovery has continued without what was recorded at this position.
    func wasMissed(_ sequence: LogIndex, _ spans: [RecoveryTail.Span]) -> Bool {
        sequence.epoch < lastEpoch && sequence.isBeyond(cluster?.horizons ?? [])
            || spans.contains { cluster?.tail.lacks($0) == true }
    }

    var lateDatasets: [(saved: SavedDataset, sequence: LogIndex)] {
        lateByID.sorted { $0.key < $1.key }.flatMap(\.value)
    }

    var datasets: [(saved: SavedDataset, sequence: LogIndex)] {
        byID.sorted { $0.key < $1.key }.map(\.value)
    }

    /// The datasets that are known without a root record.
    func datasets(besides backup: PinsetState?) -> [DatedDataset] {
        guard isEmpty, let backup else {
            return datasets.map {
                DatedDataset(dataset: $0.saved.dataset, time: .zero, sequence: $0.sequence)
            }
        }
        return backup.datasets(limit: .max).map {
            DatedDataset(dataset: $0, time: backup.logTime, sequence: backup.appliedIndex)
        }
    }

    /// Orders records, the newest last. Before there were epochs, a recovery could lower the log
    /// index, so only the time tells.
    func age(_ time: LogTime, _ sequence: LogIndex?) -> (UInt64, UInt64) {
        let position = sequence?.rawValue ?? 0
        return isEmpty ? (time.millisecondsSinceEpoch, position) : (position, 0)
    }

    /// Whether no later epoch has had the write. Only its own epoch can then show that it has ended.
    func wasMissed(_ source: DraftRecovery.Source) -> Bool {
        source.sequence.epoch == source.position.epoch
            && wasMissed(source.position, [.init(source.saved)])
    }

    func hasEnded(_ source: DraftRecovery.Source) -> Bool {
        let (saved, id) = (source.saved, source.saved.dataset.id)
        let isMissed = wasMissed(source)
        let counts = { (sequence: LogIndex) in !isMissed || sequence.epoch == source.position.epoch
        }
        if let end = deleted[id.rawValue], end >= source.position, counts(end) { return true }
        let described = (isMissed ? lateByID[id] ?? [] : []) + [byID[id]].compactMap(\.self)
        return described.contains {
            counts($0.sequence)
                && $0.saved.hasEnded(saved.write, of: saved.draft.id, in: saved.dataset)
        }
    }

    /// Whether a later epoch has committed or discarded any write of this one's dataset.
    func hasLaterEnd(than source: DraftRecovery.Source) -> Bool {
        byID[source.saved.dataset.id]?.saved.draftEnd.epoch ?? 0 > source.position.epoch
    }

    /// Whether a write that is missing from the drafts in a version's record has ended.
    func judges(_ source: DraftRecovery.Source, by version: SequencedClaims) -> Bool {
        let epoch = source.position.epoch
        if isEmpty {
            // A recovery from a backup records a write again that its own epoch has ended.
            return version.time >= source.time
                || version.sequence.epoch == epoch && source.sequence.epoch > epoch
        }
        if version.sequence.epoch <= epoch { return true }
        // A recovery that has not seen the write rewrites the record without it.
        return !wasMissed(source)
            && version.catalog.datasets.contains {
                $0.id == source.saved.dataset.id && $0.lastNumber > source.saved.dataset.lastNumber
            }
    }

    /// Adds the changes that an earlier recovery has missed.
    func updating(_ original: DatedDataset) -> DatedDataset {
        var dated = original
        for (saved, sequence) in lateByID[dated.dataset.id] ?? []
        where sequence.epoch < dated.sequence.epoch {
            dated.dataset = dated.dataset.merging(late: saved.dataset, from: sequence.epoch)
        }
        return dated
    }

    /// Omits the deleted claims, and adds the locks and changes that an earlier recovery has missed;
    /// `nil` if no claim is left.
    func updating(_ original: CatalogRecovery.Source) -> CatalogRecovery.Source? {
        if isEmpty || original.claims.isEmpty { return original }
        var source = original
        let isDeleted = { (id: ClaimID) in
            deleted[id.rawValue].map { $0 >= original.sequence ?? .beforeFirst } ?? false
        }
        source.missingClaims.removeAll(where: isDeleted)
        source.pin.updateKeepers { $0.filter { !isDeleted($0) } }
        source.claims = original.claims.compactMap { saved in
            var part = saved
            part.catalog.claims = saved.catalog.claims.filter { !isDeleted($0.id) }.map {
                locking(mergingLateCopies(into: $0, from: saved.sequence.epoch))
            }
            let used = Set(part.catalog.claims.compactMap(\.version?.dataset))
            part.catalog.datasets.removeAll { !used.contains($0.id) }
            return part.catalog.claims.isEmpty ? nil : part
        }
        return source.claims.isEmpty ? nil : source
    }

    private func mergingLateCopies(into saved: Claim, from epoch: Int) -> Claim {
        (lateClaims[saved.id] ?? []).filter { $0.epoch < epoch }.reduce(saved) {
            $0.merging(late: $1.claim, from: $1.epoch)
        }
    }

    private func locking(_ saved: Claim) -> Claim {
        guard let other = locks[saved.id], other.root == saved.root, let end = other.lockedUntil
        else { return saved }
        var claim = saved
        if end != saved.lockedUntil { claim.lock(until: end) }
        claim.removal = nil
        return claim
    }
}
