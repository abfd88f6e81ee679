import Pinset
import ShardStorage

/// Derives the commands that repeat what a late disk has recorded and a recovery has not seen.
/// A deletion becomes a removal that can be undone.
extension PinsetState {
    private static let undoMilliseconds: UInt64 = 24 * 3600 * 1000

    /// Locks, tags and removals.
    ///
    /// - Parameter trusted: The time by which locks have ended, if that is before `now`.
    func commands(forLate file: RootRecordFile, at now: LogTime, trusted: LogTime? = nil)
        -> [Command]
    {
        file.claims.flatMap { saved -> [CatalogCommand] in
            guard let known = claim(saved.id), known.root == saved.root else { return [] }
            var commands: [CatalogCommand] = []
            if let end = saved.lockedUntil, end > max(known.lockedUntil ?? .zero, trusted ?? now) {
                commands.append(.lockClaims([known.id], until: end))
            }
            guard hasMissed(saved, in: file), known.isLive else { return commands }
            guard saved.isLive else {
                return commands + removal(of: known, recordedAt: file.sequence, at: now)
            }
            guard let dataset = known.version?.dataset else { return commands }
            return commands
                + (saved.version?.tags ?? []).flatMap { tag -> [CatalogCommand] in
                    guard let holder = version(.tag(tag), of: dataset) else {
                        return [.addTag(known.id, tag)]
                    }
                    if holder.id == known.id || holder.hasChangedTags(after: file.sequence.epoch) {
                        return []
                    }
                    return [.removeTag(dataset, tag), .addTag(known.id, tag)]
                }
        }.map(Command.catalog)
    }

    /// Deleted claims and datasets, and discarded drafts.
    func commands(forLate facts: [Fact], at now: LogTime) throws -> [Command] {
        try facts.filter { $0.kind == .catalog }.flatMap { fact -> [CatalogCommand] in
            let id = Int(clamping: fact.key)
            switch try CatalogFact(fact) {
            case .claim: return []
            case .deleted:
                if let known = claim(ClaimID(rawValue: id)) {
                    return removal(of: known, recordedAt: fact.sequence, at: now)
                }
                // A dataset that has been written to since the recovery stays.
                guard let dataset = dataset(DatasetID(rawValue: id)), !dataset.isRemoved,
                    versions(of: dataset.id).allSatisfy({
                        $0.id.rawValue < fact.sequence.epochEnd
                            && !$0.hasChangedRemoval(after: fact.sequence.epoch)
                    }),
                    drafts(of: dataset.id).allSatisfy({
                        $0.writes.allSatisfy { $0.sequence < fact.sequence.epochEnd }
                    })
                else { return [] }
                return [.removeDataset(dataset.id, until: Self.undoEnd(after: now))]
            case .dataset(let saved): return discards(by: saved, recordedAt: fact.sequence)
            }
        }.map(Command.catalog)
    }

    /// A draft that went into a version which the state lacks stays, because it has those files.
    private func discards(by saved: SavedDataset, recordedAt sequence: LogIndex) -> [CatalogCommand]
    {
        let number = saved.dataset.lastNumber
        let newest = version(.number(number), of: saved.dataset.id, in: .pinnedOrRemoved)
        // A later epoch may have given the number to another version.
        guard let dataset = dataset(saved.dataset.id),
            number == 0 || newest.map({ max($0.id.rawValue, $0.rank) < sequence.epochEnd }) == true
        else { return [] }
        return userDrafts(of: dataset.id).compactMap { draft in
            guard let last = draft.writes.last, saved.hasEnded(last, of: draft.id, in: dataset)
            else {
                return nil
            }
            return .discardDraft(draft.id, ifSequence: last.sequence)
        }
    }

    /// The state refuses it if the version is locked or tagged.
    private func removal(of claim: Claim, recordedAt sequence: LogIndex, at now: LogTime)
        -> [CatalogCommand]
    {
        claim.isLive && !claim.hasChangedRemoval(after: sequence.epoch)
            ? [.removeClaims([claim.id], until: Self.undoEnd(after: now), keeping: [])] : []
    }

    private static func undoEnd(after now: LogTime) -> LogTime {
        LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + undoMilliseconds)
    }
}

extension LogIndex {
    /// Bounds the sequences and IDs of this epoch.
    fileprivate var epochEnd: Int { Int(clamping: LogIndex(firstOf: epoch + 1).rawValue) }
}
