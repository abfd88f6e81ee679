import Pinset

/// Selects the draft writes that had not been committed, merged or discarded, without facts.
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
    let drafts: [[Source]]

    /// - Parameter versions: The claims that are recovered.
    init(_ sources: [Source], versions: [SequencedClaims]) {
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
                !Self.judges(source, by: version) || bounds.includes(source.saved)
                    || version.sequence.rawValue < source.saved.write.sequence
            }
        }
        drafts = Dictionary(grouping: pending, by: \.key).values.map {
            Self.withoutMerged(Self.withoutDiscarded($0))
        }
    }

    /// Whether a write that is missing from the drafts in a version's record has ended.
    private static func judges(_ source: Source, by version: SequencedClaims) -> Bool {
        let epoch = source.position.epoch
        // A recovery from a backup records a write again that its own epoch has ended.
        return version.time >= source.time
            || version.sequence.epoch == epoch && source.sequence.epoch > epoch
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
