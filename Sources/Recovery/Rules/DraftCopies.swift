import Pinset
import ShardPlanner

/// Every copy of each draft write, and the evidence of which writes have ended (RFC 0034).
///
/// A write that is absent from a draft has ended only if that state has had the write.
struct DraftCopies {
    /// Names a write in all of its layouts.
    struct Key: Hashable, Comparable {
        let dataset: DatasetID
        let sequences: ClosedRange<Int>

        var position: LogIndex { LogIndex(rawValue: UInt64(sequences.upperBound)) }

        /// Later writes first, and a merged one before its last part.
        static func < (left: Self, right: Self) -> Bool {
            (left.dataset, right.sequences.upperBound, left.sequences.lowerBound)
                < (right.dataset, left.sequences.upperBound, right.sequences.lowerBound)
        }
    }

    enum Fate {
        case pending
        /// Committed or discarded.
        case ended
        /// Another epoch has merged it, and only some of its parts have ended.
        case divided
    }

    /// The drafts of a dataset at one position.
    private struct Evidence {
        let position: LogIndex
        /// No later write has ended.
        let lastEnd: LogIndex
        /// `nil` if the dataset was deleted.
        let bounds: DraftBounds?
        var isFact = true
    }

    private static let suffix = ".recovered"

    private(set) var copies: [Key: [RecordCopy<SavedWrite>]] = [:]
    private var evidence: [DatasetID: [Evidence]] = [:]

    mutating func add(_ copy: RecordCopy<SavedWrite>) {
        let key = Key(dataset: copy.value.dataset.id, sequences: copy.value.write.sequences)
        copies[key, default: []].append(copy)
    }

    mutating func add(_ saved: SavedDataset, at position: LogIndex) {
        evidence[saved.dataset.id, default: []].append(
            Evidence(position: position, lastEnd: saved.draftEnd, bounds: saved.bounds))
    }

    mutating func addDeletion(of id: DatasetID, at position: LogIndex) {
        evidence[id, default: []].append(
            Evidence(position: position, lastEnd: position, bounds: nil))
    }

    /// The fact may lag behind the record of a version that has committed writes. Add the facts first.
    mutating func addBounds(in part: SequencedClaims) {
        let position = part.sequence
        for bounds in part.draftBounds {
            let isOwn = part.catalog.claims.contains {
                $0.version?.dataset == bounds.dataset
                    && $0.rank > LogIndex(firstOf: position.epoch).rawValue
            }
            let known = (evidence[bounds.dataset] ?? []).filter {
                $0.position.epoch == position.epoch
            }
            guard isOwn, known.allSatisfy({ $0.position < position }) else { continue }
            evidence[bounds.dataset, default: []].removeAll {
                !$0.isFact && $0.position.epoch == position.epoch
            }
            evidence[bounds.dataset, default: []].append(
                Evidence(position: position, lastEnd: position, bounds: bounds, isFact: false))
        }
    }

    /// The last command that may have ended a write to each dataset.
    var lastEnds: [DatasetID: LogIndex] { evidence.compactMapValues { $0.map(\.lastEnd).max() } }

    /// The writes that have ended, as far as the evidence reaches.
    var endedSpans: [LogCoverage.Span] {
        evidence.sorted { $0.key < $1.key }.flatMap { id, all in
            all.map { .init(writesTo: id.rawValue, through: $0.lastEnd, besides: $0.bounds) }
        }
    }

    /// - Parameter copies: Of one write.
    func fate(of copies: [RecordCopy<SavedWrite>], in lineage: Lineage) -> Fate {
        let write = copies[0].value.write
        var fate = Fate.pending
        for item in evidence[copies[0].value.dataset.id] ?? []
        where write.firstSequence <= item.lastEnd.rawValue && knows(item.position, copies, lineage)
        {
            let starts = names(of: copies, at: item.position, lineage).compactMap {
                item.bounds?.start(of: $0)
            }
            guard let start = starts.min(), start <= write.sequence else { return .ended }
            if start > write.firstSequence { fate = .divided }
        }
        return fate
    }

    /// The writes of each draft, oldest first.
    func drafts(in lineage: Lineage, strength: ([UploadID]) -> LayoutStrength) -> (
        drafts: [[SavedWrite]], seen: [LogCoverage.Span], conflicts: [RecoveryConflict]
    ) {
        var drafts: [DraftID: [(saved: SavedWrite, made: LogIndex)]] = [:]
        var (seen, conflicts) = ([LogCoverage.Span](), [RecoveryConflict]())
        var overlapping: [(saved: SavedWrite, made: LogIndex)] = []
        for (key, copies) in copies.sorted(by: { $0.key < $1.key }) {
            let newest = copies.newestOfEachEpoch()
            var saved = newest[0].value
            let span = LogCoverage.Span(saved.write, of: saved.draft.id)
            let fate = fate(of: newest, in: lineage)
            if fate == .ended { seen.append(span) }
            guard fate == .pending else { continue }
            let merged = drafts[saved.draft.id]?.last.flatMap {
                $0.saved.write.firstSequence <= key.sequences.upperBound ? $0 : nil
            }
            let isMerged = merged.map { knows($0.made, newest, lineage) } == true
            if isMerged, merged?.saved.write.firstSequence ?? 0 <= key.sequences.lowerBound {
                continue
            }

            let best = lineage.ranked(copies) { strength($0.write.layers) }[0].value.write
            let moved = DraftID(
                dataset: key.dataset, name: Self.recoveredName(for: saved.draft.id.name))
            // The epoch that merged this write has deleted its files, unless their disk was offline.
            if let last = drafts[moved]?.last,
                last.saved.write.sequences.contains(best.firstSequence),
                !strength(best.layers).isComplete || knows(last.made, newest, lineage)
            {
                continue
            }
            if let layer = best.layers.first(where: { strength([$0]) == .unrecorded }) {
                conflicts.append(
                    .layerMissing(
                        layer, root: best.run, name: saved.dataset.name, draft: saved.draft.id.name)
                )
                continue
            }
            (saved.draft.writes[0].id, saved.draft.writes[0].layers) = (best.id, best.layers)
            saved.draft.writes[0].run = best.run
            seen.append(span)
            let entry = (saved, copies.map(\.position).min() ?? key.position)
            if isMerged {
                overlapping.append(entry)
            } else if merged != nil || wasOvertaken(newest, lineage) {
                // The daemon finds its internal drafts by name.
                let id = saved.draft.id
                guard !id.isInternal else { continue }
                saved.draft.id = DraftID(
                    dataset: id.dataset, name: Self.recoveredName(for: id.name))
                if saved.draft.id != id {
                    conflicts.append(
                        .draftContinued(
                            id.name, of: saved.dataset.name, movedTo: saved.draft.id.name))
                }
                drafts[saved.draft.id, default: []].append((saved, entry.1))
            } else {
                drafts[saved.draft.id, default: []].append(entry)
            }
        }
        // Two epochs have merged different ranges. Applying a part twice in a row changes nothing.
        for entry in overlapping {
            let (id, first) = (entry.saved.draft.id, entry.saved.write.firstSequence)
            if drafts[id]?.contains(where: { $0.saved.write.sequences.contains(first) }) != true {
                drafts[id]?.append(entry)
            }
        }
        let ordered = drafts.sorted { $0.key < $1.key }.map { _, entries in
            entries.map(\.saved).sorted { $0.write.sequence < $1.write.sequence }
        }
        return (ordered, seen, conflicts)
    }

    /// Whether the state at a position has had a write.
    private func knows(_ observer: LogIndex, _ copies: [RecordCopy<SavedWrite>], _ lineage: Lineage)
        -> Bool
    {
        let saved = copies[0].value
        let position = LogIndex(rawValue: UInt64(saved.write.sequence))
        return lineage.hasSeen(position, [.init(saved.write, of: saved.draft.id)], at: observer)
            || copies.contains { $0.position.epoch == observer.epoch && $0.position <= observer }
    }

    /// Whether a later epoch has ended writes without knowing this one, which could undo them. In an
    /// internal draft, only writes of that draft count.
    private func wasOvertaken(_ copies: [RecordCopy<SavedWrite>], _ lineage: Lineage) -> Bool {
        let saved = copies[0].value
        let (id, all) = (saved.draft.id, evidence[saved.dataset.id] ?? [])
        let epoch = LogIndex(rawValue: UInt64(saved.write.sequence)).epoch
        let first =
            all.compactMap { $0.bounds?.start(of: id.name) }.min() ?? saved.write.firstSequence
        return all.contains { item in
            guard item.lastEnd.epoch > epoch, !knows(item.position, copies, lineage) else {
                return false
            }
            return !id.isInternal
                || item.bounds?.start(of: id.name) ?? .max > first
                    && lineage.hasSeen(LogIndex(rawValue: UInt64(first)), [], at: item.position)
                    && first < saved.write.firstSequence
        }
    }

    /// The drafts that a write may have been in at a position.
    private func names(
        of copies: [RecordCopy<SavedWrite>], at position: LogIndex, _ lineage: Lineage
    )
        -> [String]
    {
        if let copy = copies.first(where: { $0.position.epoch == position.epoch }) {
            return [copy.value.draft.id.name]
        }
        let (saved, all) = (copies[0].value, copies.map(\.value.draft.id.name))
        guard let moved = all.first(where: { $0.hasSuffix(Self.suffix) }) else { return all }
        let wasMoved = (evidence[saved.dataset.id] ?? []).contains {
            $0.bounds?.start(of: moved) ?? .max <= saved.write.sequence
                && lineage.hasSeen(LogIndex(firstOf: $0.position.epoch), [], at: position)
        }
        return wasMoved ? [moved] : [moved, String(moved.dropLast(Self.suffix.count))]
    }

    static func recoveredName(for name: String) -> String {
        name.hasSuffix(suffix) ? name : name.prefix(VersionTag.byteLimit - suffix.count) + suffix
    }
}
