import Multiformats

/// The commands of earlier epochs whose results a state has (RFC 0034).
///
/// Each epoch has a *horizon*, the last position that a recovery has seen. Peers record each other's
/// changes a little late, so a recovery that lacks a disk also has a *tail* before the horizon, in
/// which only the listed spans count as seen.
package struct LogCoverage: Equatable, Sendable {
    /// Copies of a claim or dataset, or writes to a dataset's drafts, at some positions of one epoch.
    package struct Span: Codable, Hashable, Sendable {
        fileprivate let id: Int
        fileprivate let isWrite: Bool
        fileprivate let positions: ClosedRange<UInt64>
        /// The draft of one write; `nil` for the ended writes of all drafts.
        fileprivate var draft: String?
        /// The writes that had not ended.
        fileprivate var pending: [DraftBounds.Start] = []

        /// A copy also stands for the earlier ones.
        package init(copyOf id: Int, at position: LogIndex) {
            (self.id, isWrite, positions) = (id, false, position.withEarlier)
        }

        package init(_ write: DraftWrite, of draft: DraftID) {
            (id, isWrite) = (draft.dataset.rawValue, true)
            positions = UInt64(write.sequences.lowerBound)...UInt64(write.sequence)
            self.draft = draft.name
        }

        package init(
            writesTo id: Int, through position: LogIndex, besides bounds: DraftBounds? = nil
        ) {
            (self.id, isWrite, positions) = (id, true, position.withEarlier)
            pending = bounds?.starts ?? []
        }

        fileprivate var last: LogIndex { LogIndex(rawValue: positions.upperBound) }

        fileprivate func covers(_ other: Span) -> Bool {
            guard id == other.id, isWrite == other.isWrite, positions.contains(other.last.rawValue)
            else { return false }
            // A recovery can move a write to another draft.
            if let draft { return draft == other.draft || last == other.last }
            return !pending.contains {
                $0.name == other.draft && $0.sequence <= other.last.rawValue
            }
        }
    }

    /// Bounds the commands and the spans of one epoch's tail.
    private static let tailLimit = 4096

    /// Ascending.
    package private(set) var horizons: [LogIndex] = []
    /// For each epoch with a tail, the position up to which everything counts as seen.
    private var starts: [LogIndex] = []
    private var seen: [Span] = []

    package init() {}

    /// - Parameter spans: What was recorded at the position. Without any, only the horizon decides.
    package func includes(_ position: LogIndex, _ spans: [Span] = []) -> Bool {
        horizon(of: position.epoch).map { position <= $0 } == true
            && spans.allSatisfy { span in !isInTail(span.last) || seen.contains { $0.covers(span) }
            }
    }

    package func horizon(of epoch: Int) -> LogIndex? { horizons.first { $0.epoch == epoch } }

    package mutating func formUnion(_ other: LogCoverage) {
        for horizon in other.horizons {
            extend(
                to: horizon, complete: other.completePosition(of: horizon.epoch), with: other.seen)
        }
    }

    /// Adds records and facts up to a position, from disks that may lag.
    package mutating func extend(toRecordsAt horizon: LogIndex, with spans: [Span]) {
        let ends = spans.map(\.last).filter { $0.epoch == horizon.epoch }.sorted(by: >)
        let first = horizon.rawValue - min(horizon.rawValue, UInt64(Self.tailLimit))
        let complete = max(LogIndex(rawValue: first), LogIndex(firstOf: horizon.epoch))
        extend(
            to: horizon, complete: max(complete, ends.dropFirst(Self.tailLimit).first ?? complete),
            with: spans)
    }

    /// Adds every command of one epoch up to `complete`, and some spans between that and `horizon`.
    package mutating func extend(to horizon: LogIndex, complete: LogIndex, with spans: [Span] = [])
    {
        let epoch = horizon.epoch
        let end = max(horizon, self.horizon(of: epoch) ?? horizon)
        let start = max(complete, completePosition(of: epoch))
        horizons = (horizons.filter { $0.epoch != epoch } + [end]).sorted()
        starts = (starts.filter { $0.epoch != epoch } + (start < end ? [start] : [])).sorted()
        var known: Set<Span> = []
        seen = (seen + spans.filter { $0.last.epoch == epoch }).filter {
            isInTail($0.last) && known.insert($0).inserted
        }
    }

    private func completePosition(of epoch: Int) -> LogIndex {
        starts.filter { $0.epoch == epoch }.min() ?? horizon(of: epoch) ?? LogIndex(firstOf: epoch)
    }

    private func isInTail(_ position: LogIndex) -> Bool {
        starts.contains { $0.epoch == position.epoch && $0 < position }
    }
}

extension LogCoverage {
    private struct Tail: WireValue {
        let starts: [LogIndex]
        let seen: [Span]

        var wire: CBOR { .array([starts.wire, seen.wire]) }

        init(_ coverage: LogCoverage) { (starts, seen) = (coverage.starts, coverage.seen) }

        init(wire: CBOR) throws(WireError) {
            var values = ArgumentReader(wire.arrayValue ?? [], "recovery tail")
            starts = try values.take()
            seen = try values.take()
            try values.finish()
        }
    }

    init(from fields: inout FieldReader) throws(WireError) {
        horizons = try fields.take("horizons")
        guard let tail: Tail = try fields.takeOptional("tail") else { return }
        (starts, seen) = (tail.starts, tail.seen)
    }

    func put(into fields: inout FieldWriter) {
        fields.put("horizons", horizons)
        fields.put("tail", optional: starts.isEmpty && seen.isEmpty ? nil : Tail(self))
    }
}

extension LogIndex {
    fileprivate var withEarlier: ClosedRange<UInt64> {
        LogIndex(firstOf: epoch).rawValue...rawValue
    }
}

extension LogCoverage.Span: WireValue {
    var wire: CBOR {
        .array([
            .unsigned(UInt64(id)), isWrite.wire, .unsigned(positions.lowerBound),
            .unsigned(positions.upperBound), draft?.wire ?? .null, pending.map(\.name).wire,
            pending.map(\.sequence).wire,
        ])
    }

    init(wire: CBOR) throws(WireError) {
        guard let items = wire.arrayValue, items.count == 7,
            let id = items[0].unsignedValue.flatMap(Int.init(exactly:)),
            let first = items[2].unsignedValue, let last = items[3].unsignedValue, first <= last
        else { throw .badValue(what: "span of a recovery tail") }
        (self.id, isWrite, positions) = (id, try Bool(wire: items[1]), first...last)
        var values = ArgumentReader(Array(items[4...]), "span of a recovery tail")
        draft = try values.takeNullable()
        let names: [String] = try values.take()
        let sequences: [Int] = try values.take()
        pending = zip(names, sequences).map { DraftBounds.Start(name: $0, sequence: $1) }
    }
}
