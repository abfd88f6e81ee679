import Multiformats

/// From cluster version 4 on, each recovery continues the log in a new *epoch*, which is the high
/// part of a log index. No index is used twice, so indexes order records across recoveries.
extension LogIndex {
    private static let epochShift: UInt64 = 40

    package var epoch: Int { Int(rawValue >> Self.epochShift) }

    package init(firstOf epoch: Int) { self.init(rawValue: UInt64(epoch) << Self.epochShift) }

    /// Whether this position is beyond what the recoveries have seen of its epoch.
    package func isBeyond(_ horizons: [LogIndex]) -> Bool {
        !horizons.contains { $0.epoch == epoch && self <= $0 }
    }
}

/// What the recoveries that led to a state have not seen.
struct RecoveryHistory: Equatable, Sendable {
    /// The last known position in each earlier epoch, ascending.
    var horizons: [LogIndex] = []
    var tail = RecoveryTail()
    /// IDs that may be those of claims and datasets on a disk that was not seen. Ascending.
    var undecided: [ClosedRange<Int>] = []
    var isRenewed = false

    /// The first ID from `id` on that either exists or is known to be deleted.
    func firstDecided(from id: Int) -> Int {
        let position = undecided.partitionPoint { $0.upperBound < id }
        guard position < undecided.count, undecided[position].contains(id) else { return id }
        return firstDecided(from: undecided[position].upperBound + 1)
    }
}

extension RecoveryHistory: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("horizons", horizons)
        fields.put("tail", optional: tail == RecoveryTail() ? nil : tail)
        fields.put("undecided", undecided.flatMap { [$0.lowerBound, $0.upperBound] })
        fields.put("renewed", flag: isRenewed)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "recovery history")
        horizons = try fields.take("horizons")
        tail = try fields.takeOptional("tail") ?? RecoveryTail()
        let bounds: [Int] = try fields.take("undecided")
        isRenewed = try fields.takeOptional("renewed") ?? false
        try fields.finish()
        guard bounds.count.isMultiple(of: 2), bounds == bounds.sorted(), bounds.last != .max else {
            throw .badValue(what: "recovery history")
        }
        undecided = stride(from: 0, to: bounds.count, by: 2).map { bounds[$0]...bounds[$0 + 1] }
    }
}

extension PinsetState {
    /// Whether a late holder has data that the state lacks, and no operator has finished the
    /// recovery since. Any peer may have files of that data.
    package var isRecoveryRenewed: Bool { recoveries.isRenewed }

    mutating func setRecoveryRenewed(_ isRenewed: Bool) -> Outcome {
        guard recoveries.isRenewed != isRenewed else { return .done }
        (recoveries.isRenewed, dirty.recoveries) = (isRenewed, true)
        if isRenewed { effects.changes.settings = true }
        return .done
    }

    /// Whether a position is in an earlier epoch, beyond what the recoveries have seen of it.
    ///
    /// - Parameter spans: What was recorded there.
    package func hasMissed(_ sequence: LogIndex, _ spans: [RecoveryTail.Span]) -> Bool {
        sequence.epoch < appliedIndex.epoch && sequence.isBeyond(recoveries.horizons)
            || spans.contains(where: recoveries.tail.lacks)
    }

    /// Whether the state knows neither a claim or dataset with this ID, nor its deletion.
    package func isUndecided(_ id: Int) -> Bool {
        id > catalog.lastID || recoveries.firstDecided(from: id) != id
    }

    /// Continues an older state of the same log in a new epoch, outside the log.
    ///
    /// - Parameters:
    ///   - horizon: The state has every command up to here.
    ///   - newest: The highest position on the disks.
    package mutating func beginEpoch(complete horizon: LogIndex, after newest: LogIndex) {
        let start = LogIndex(firstOf: max(appliedIndex, newest).epoch + 1)
        setHorizons(recoveries.horizons + [horizon])
        if catalog.lastID < start.rawValue {
            recoveries.undecided.append(catalog.lastID + 1...Int(start.rawValue))
            catalog.lastID = Int(start.rawValue)
        }
        (appliedIndex, dirty.header, dirty.recoveries) = (start, true, true)
    }

    /// Continues a state that was rebuilt from records in a new epoch, outside the log.
    ///
    /// - Parameters:
    ///   - seen: The positions of the records and facts.
    ///   - deleted: The IDs that the facts list as deleted.
    package mutating func beginEpoch(
        seen: [LogIndex], tail: RecoveryTail, deleted: Set<Int>, datasets: [SavedDataset]
    ) {
        recoveries.tail = tail
        let existing = catalog.claims.keys.map(\.rawValue) + catalog.datasets.keys.map(\.rawValue)
        let decided = deleted.union(existing).sorted()
        catalog.lastID = max(catalog.lastID, decided.last ?? 0)
        recoveries.undecided = zip([0] + decided, decided + [catalog.lastID + 1])
            .filter { $0 + 1 < $1 }.map { $0 + 1...$1 - 1 }
        for saved in datasets where dataset(saved.dataset.id)?.createdAt == saved.dataset.createdAt
        {
            draftEnds[saved.dataset.id] = saved.draftEnd
        }
        setHorizons(recoveries.horizons + seen)
        let newest = recoveries.horizons.last ?? .beforeFirst
        beginEpoch(complete: newest, after: newest)
    }

    private mutating func setHorizons(_ seen: [LogIndex]) {
        let highest = Dictionary(seen.map { ($0.epoch, $0) }, uniquingKeysWith: max)
        recoveries.horizons = highest.values.sorted()
    }
}
