import Pinset

/// Selects the draft writes that had not been committed, merged or discarded.
///
/// Their records are deleted only after the records of their successors are saved, so a crash or a
/// peer that was down leaves both.
struct DraftRecovery {
    /// A write, and when it was known to be in its draft.
    struct Source {
        var saved: SavedWrite
        var time: LogTime
        var sequence: LogIndex

        /// Of the command that made the write.
        var position: LogIndex { LogIndex(rawValue: UInt64(saved.write.sequence)) }
        fileprivate var key: Key {
            Key(dataset: DatasetRecovery.Origin(saved.dataset), name: saved.draft.id.name)
        }
    }

    fileprivate struct Key: Hashable {
        let dataset: DatasetRecovery.Origin
        let name: String
    }

    /// The writes of each draft, oldest first.
    private(set) var drafts: [[Source]] = []
    private(set) var conflicts: [RecoveryConflict] = []

    /// - Parameter versions: The claims that are recovered.
    init(_ sources: [Source], versions: [SequencedClaims], facts: RecoveredFacts) {
        var bounds: [DatasetRecovery.Origin: [(DraftBounds, SequencedClaims)]] = [:]
        for version in versions {
            for dataset in version.catalog.datasets {
                bounds[DatasetRecovery.Origin(dataset), default: []] += version.draftBounds
                    .filter { $0.dataset == dataset.id }.map { ($0, version) }
            }
        }
        let pending = sources.filter { source in
            (bounds[DatasetRecovery.Origin(source.saved.dataset)] ?? []).allSatisfy {
                bounds, version in
                !facts.judges(source, by: version) || bounds.includes(source.saved)
                    || version.sequence.rawValue < source.saved.write.sequence
            }
        }
        let byDraft = Dictionary(grouping: pending, by: \.key).values
        let kept = byDraft.flatMap { placingMissed(among: $0, facts: facts) }
        drafts = Dictionary(grouping: kept, by: \.key).values.map(Self.withoutMerged)
        conflicts.sort { "\($0)" < "\($1)" }
    }

    /// Puts the writes that an earlier recovery has missed before the later writes of their draft.
    /// If some of those may have been committed or merged, they would be undone, so the missed
    /// writes get the draft `NAME.recovered`.
    private mutating func placingMissed(among sources: [Source], facts: RecoveredFacts) -> [Source]
    {
        let seen = Self.withoutDiscarded(sources.filter { !facts.wasMissed($0) })
        var missed = Self.withoutDiscarded(sources.filter(facts.wasMissed))
        guard let first = missed.min(by: { $0.position < $1.position }),
            facts.hasLaterEnd(than: first)
                || seen.contains(where: {
                    $0.position.epoch > first.position.epoch
                        && $0.saved.write.firstSequence <= first.saved.write.sequence
                })
        else { return seen + missed }
        let id = first.saved.draft.id
        // The daemon finds its internal drafts by name.
        guard !id.isInternal else { return seen }
        let suffix = ".recovered"
        let name = id.name.prefix(VersionTag.byteLimit - suffix.count) + suffix
        for index in missed.indices {
            missed[index].saved.draft.id = DraftID(dataset: id.dataset, name: String(name))
        }
        conflicts.append(
            .draftContinued(id.name, of: first.saved.dataset.name, movedTo: String(name)))
        return seen + missed
    }

    /// A draft that began again although no version had been added was discarded in between.
    private static func withoutDiscarded(_ sources: [Source]) -> [Source] {
        guard let last = sources.max(by: { $0.saved.draft.createdAt < $1.saved.draft.createdAt })
        else { return [] }
        return sources.filter {
            $0.saved.draft.createdAt == last.saved.draft.createdAt
                || $0.saved.dataset.lastNumber != last.saved.dataset.lastNumber
        }
    }

    private static func withoutMerged(_ sources: [Source]) -> [Source] {
        // Of the writes that begin together, the longest comes first, and then the newest.
        let ordered = sources.sorted { left, right in
            let (one, other) = (left.saved.write, right.saved.write)
            return (one.firstSequence, other.sequence, right.time, one.id)
                < (other.firstSequence, one.sequence, left.time, other.id)
        }
        return ordered.reduce(into: []) { kept, source in
            if source.saved.write.sequence > kept.last?.saved.write.sequence ?? -1 {
                kept.append(source)
            }
        }
    }
}
