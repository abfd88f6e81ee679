import Multiformats

/// What the recoveries that lacked a holder have seen of the last commands before their horizons.
///
/// A peer records its own changes at once and those of others a little later, so the highest position
/// on the disks does not prove that they have all earlier changes (RFC 0034).
package struct RecoveryTail: Equatable, Sendable {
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

        package init(_ saved: SavedWrite) {
            (id, isWrite) = (saved.dataset.id.rawValue, true)
            positions = UInt64(saved.write.sequences.lowerBound)...UInt64(saved.write.sequence)
            draft = saved.draft.id.name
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
    private static let limit = 4096

    /// For each epoch with a tail, the position up to which everything counts as seen.
    private var starts: [LogIndex] = []
    private var seen: [Span] = []

    package init() {}

    /// Whether the last position of a span is in a tail, and no recovery has seen it.
    package func lacks(_ span: Span) -> Bool {
        includes(span.last) && !seen.contains { $0.covers(span) }
    }

    /// Adds the tail of the epoch that a recovery ends.
    ///
    /// - Parameter complete: A position up to which a backup has every command.
    package mutating func begin(before horizon: LogIndex, complete: LogIndex, with spans: [Span]) {
        let ends = spans.map(\.last).filter { $0 <= horizon }.sorted(by: >)
        let first = LogIndex(rawValue: horizon.rawValue - min(horizon.rawValue, UInt64(Self.limit)))
        let bounds = [first, complete, LogIndex(firstOf: horizon.epoch)]
        starts.append(max(bounds.max() ?? first, ends.dropFirst(Self.limit).first ?? first))
    }

    package mutating func note(seen spans: [Span]) {
        var known = Set(seen)
        let added = spans.filter { includes($0.last) && known.insert($0).inserted }
        seen += added
    }

    private func includes(_ position: LogIndex) -> Bool {
        starts.contains { $0.epoch == position.epoch && $0 < position }
    }
}

extension LogIndex {
    fileprivate var withEarlier: ClosedRange<UInt64> {
        LogIndex(firstOf: epoch).rawValue...rawValue
    }
}

extension RecoveryTail: WireValue {
    var wire: CBOR { .array([starts.wire, seen.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "recovery tail")
        starts = try values.take()
        seen = try values.take()
        try values.finish()
    }
}

extension RecoveryTail.Span: WireValue {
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
