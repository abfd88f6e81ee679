import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// What a disk or data directory has that a running state lacks, by the rules of a rebuild.
///
/// The daemon repeats tags, locks, removals, ended writes and quotas. The rest needs another recovery.
struct LateChanges: Sendable {
    private let copies: CatalogCopies
    private let lastAudit: LogIndex?
    private let now: LogTime

    /// - Parameter records: Those that `state.mayLack`.
    init(
        records: [RootRecordFile], facts: FactTable, coverage: RecordCopy<LogCoverage>,
        on spread: Spread,
        at now: LogTime, trusted: LogTime?
    ) throws {
        var copies = try CatalogCopies(
            records: records, facts: facts, on: spread, at: now, trusted: trusted)
        copies.add(coverage.value, of: coverage.position.epoch)
        (self.copies, self.now) = (copies, now)
        lastAudit = facts.all(.audit).map(\.sequence).last {
            $0.epoch < coverage.position.epoch && !coverage.value.includes($0)
        }
    }

    /// Whether a later recovery may need a record, which the daemon is about to replace or delete.
    static func keeps(_ file: RootRecordFile, besides state: PinsetState) -> Bool {
        state.mayLack(file) || !file.layers.allSatisfy(state.hasCommittedLayer)
    }

    /// These records, and those of the layers that they name.
    static func withLayers(_ kept: [RootRecordFile], among all: [RootRecordFile])
        -> [RootRecordFile]
    {
        let layers = Set(kept.flatMap(\.layers))
        return kept + all.filter { layers.contains($0.upload) }
    }

    // MARK: Repeating changes

    /// Some depend on others, such as a tag that moves. Repeat the call while a command succeeds.
    func commands(for state: PinsetState) -> [Command] {
        let incomplete = Set(missingClaims(in: state).compactMap(\.version?.dataset))
        var changes = knownClaims(in: state).compactMap { known, merged -> LateChange? in
            let updated = repeating(merged, in: known)
            let isTaken = (updated.version?.tags ?? []).contains { tag in
                known.version.flatMap { state.version(.tag(tag), of: $0.dataset) }.map {
                    $0.id != known.id
                } == true
            }
            return updated == known || isTaken ? nil : .claim(updated, replacing: known)
        }
        // Writes that went into a version which the state lacks stay, because they have its files.
        for (draft, fates) in fates(in: state) where !incomplete.contains(draft.id.dataset) {
            let ended = zip(draft.writes, fates).filter { $1 == .ended }.map(\.0.sequence)
            if !ended.isEmpty { changes.append(.endedWrites(draft.id, ended)) }
        }
        for id in copies.deletions.keys.sorted().map(DatasetID.init) {
            guard let dataset = state.dataset(id), !dataset.isRemoved,
                copies.dataset(id, with: state.copy(of: dataset))?.isDeleted == true,
                state.version(.latest, of: id) == nil, state.userDrafts(of: id).isEmpty
            else { continue }
            changes.append(.deletedDataset(id))
        }
        changes += copies.quotas.filter { saved in
            let known = state.owner(saved.id) ?? state.owner(named: saved.name)
            return saved.quotaPosition ?? .beforeFirst > known?.quotaPosition ?? .beforeFirst
        }.map(LateChange.quota)
        return changes.map { .catalog(.takeIn($0)) }
    }

    private func repeating(_ merged: Claim, in known: Claim) -> Claim {
        guard merged.isErased || merged.version?.dataset == known.version?.dataset else {
            return known
        }
        var claim = known
        for (index, setting) in Claim.settings.enumerated() where setting.whenLate == .repeated {
            setting.copy(merged, &claim)
            for position in merged.changes.positions(of: index) {
                claim.changes.note(index, at: position)
            }
        }
        if !known.isLive, !claim.isLive, known.isErased == claim.isErased {
            claim.removal = known.removal
        }
        claim.renewUndoWindow(elapsedAt: now)
        claim.applyProtection()
        return claim
    }

    // MARK: Findings

    /// The versions, pins and writes that the state lacks.
    func missingData(in state: PinsetState) -> [LateFinding] {
        let claims = missingClaims(in: state).flatMap { claim -> [LateFinding] in
            let names =
                [claim.version == nil ? "" : claim.reference]
                + (claim.version?.tags ?? []).map { "\(claim.options.name)@\($0)" }
            return names.map { RecoveryStatus.Item(name: $0, root: claim.root.description) }
                .filter { claim.lockedUntil ?? .zero > now || !state.hasRecovered($0) }
                .flatMap {
                    findings($0, about: claim.id.rawValue, copies.claims[claim.id] ?? [], in: state)
                }
        }
        let writes = copies.writes.copies.sorted { $0.key < $1.key }.compactMap {
            key, all -> LateFinding? in
            let newest = all.newestOfEachEpoch()
            let saved = newest[0].value
            let span = LogCoverage.Span(saved.write, of: saved.draft.id)
            guard state.hasMissed(key.position, [span]),
                copies.writes.fate(of: newest, in: copies.lineage) == .pending
            else { return nil }
            let item = RecoveryStatus.Item(
                name: "\(saved.draft.id.name) of \(saved.dataset.name)", root: nil)
            return LateFinding(item: item, sequence: key.position.rawValue, spans: [span])
        }
        return claims + writes
    }

    /// The changes that the state still lacks after the commands.
    ///
    /// - Parameter hasOtherChanges: Audit entries count only beside a change that the state lacked.
    ///   A forced recovery restores writes beyond its horizon, and their entries alone must not keep
    ///   it from finishing.
    func missingChanges(in state: PinsetState, hasOtherChanges: Bool) -> [LateFinding] {
        var found: [LateFinding] = []
        for (known, merged) in knownClaims(in: state) {
            // A removed version is not worth a recovery, and an elapsed lock ends by itself.
            var compared = merged
            compared.removal = merged.isLive == known.isLive ? known.removal : merged.removal
            if merged.lockedUntil ?? .zero <= known.lockedUntil ?? .zero {
                compared.keepLock(of: known, on: state.spread)
            }
            guard merged.isLive || known.isLive, known.differs(from: compared) else { continue }
            let positions =
                (copies.claims[known.id] ?? []).map(\.position)
                + (copies.deletions[known.id.rawValue] ?? [])
            found += findings(
                .init(change: "settings of \(known.reference)"), about: known.id.rawValue,
                at: positions, in: state)
        }
        for (id, all) in copies.datasets.sorted(by: { $0.key < $1.key }) {
            guard let known = state.dataset(id),
                let merged = copies.dataset(id, with: state.copy(of: known)),
                known.differs(from: merged.dataset)
            else { continue }
            found += findings(
                .init(change: "settings of \(known.name)"), about: id.rawValue, all, in: state)
        }
        for (draft, fates) in fates(in: state) where fates.contains(where: { $0 != .pending }) {
            let id = draft.id.dataset
            let item = RecoveryStatus.Item(
                change: "end of draft \(draft.id.name) of \(state.dataset(id)?.name ?? "")")
            let positions =
                (copies.datasets[id] ?? []).map(\.position) + (copies.deletions[id.rawValue] ?? [])
            found += findings(item, about: id.rawValue, at: positions, in: state)
        }
        guard let lastAudit, hasOtherChanges || !found.isEmpty else { return found }
        return found + [
            LateFinding(item: .init(change: "audit entries"), sequence: lastAudit.rawValue)
        ]
    }

    private func findings<Value>(
        _ item: RecoveryStatus.Item, about id: Int, _ all: [RecordCopy<Value>],
        in state: PinsetState
    ) -> [LateFinding] {
        findings(item, about: id, at: all.newestOfEachEpoch().map(\.position), in: state)
    }

    private func findings(
        _ item: RecoveryStatus.Item, about id: Int, at positions: [LogIndex], in state: PinsetState
    ) -> [LateFinding] {
        positions.map {
            LateFinding(
                item: item, sequence: $0.rawValue, claims: state.isUndecided(id) ? [id] : [],
                spans: [.init(copyOf: id, at: $0)])
        }.filter { !state.hasSeen($0) }
    }

    // MARK: Comparing

    private func knownClaims(in state: PinsetState) -> [(known: Claim, merged: Claim)] {
        Set(copies.claims.keys).union(copies.deletions.keys.map(ClaimID.init)).sorted().compactMap {
            id in
            guard let known = state.claim(id),
                let merged = copies.claim(id, with: state.copy(of: known))
            else { return nil }
            return (known, merged.claim)
        }
    }

    /// Includes those that the state has deleted without knowing that they were wanted.
    private func missingClaims(in state: PinsetState) -> [Claim] {
        copies.claims.keys.sorted().compactMap { id in
            guard state.claim(id) == nil, let claim = copies.claim(id)?.claim, !claim.isErased
            else { return nil }
            let isWanted =
                claim.lockedUntil ?? .zero > now
                || claim.confirmations.contains {
                    state.hasMissed($0, [.init(copyOf: id.rawValue, at: $0)])
                }
            return state.isUndecided(id.rawValue) || isWanted ? claim : nil
        }
    }

    private func fates(in state: PinsetState) -> [(Draft, [DraftCopies.Fate])] {
        state.allDrafts.map { draft in
            let saved = draft.writes.compactMap { SequencedLayer($0.recordID, in: state)?.write }
            return (
                draft,
                saved.map { copies.writes.fate(of: [state.copy(of: $0)], in: copies.lineage) }
            )
        }
    }
}

extension PinsetState {
    fileprivate func copy<Value>(of value: Value) -> RecordCopy<Value> {
        RecordCopy(value: value, position: appliedIndex)
    }
}

extension MergeableRecord {
    fileprivate func differs(from other: Self) -> Bool {
        Self.settings.enumerated().contains { index, setting in
            guard setting.whenLate != .ignored, setting.differs(self, other) else { return false }
            return setting.whenLate != .reportedIfNoted
                || changes.positions(of: index) != other.changes.positions(of: index)
        }
    }
}

extension RootRecordFile {
    /// The records that list the shards of its layouts, its write and its attributes.
    var layers: [UploadID] {
        (sequenced?.pin.record.layouts.flatMap(\.shardLists) ?? [])
            + (layer?.write?.write.layers ?? [])
            + claims.flatMap(\.attributeLayers)
    }
}
