import Algorithms
import Multiformats

/// From cluster version 4 on, each recovery continues the log in a new *epoch*, which is the high
/// part of a log index. No index is used twice, so indexes order records across recoveries.
extension LogIndex {
    private static let epochShift: UInt64 = 40

    package var epoch: Int { Int(rawValue >> Self.epochShift) }

    package init(firstOf epoch: Int) { self.init(rawValue: UInt64(epoch) << Self.epochShift) }

    package var isFirstOfEpoch: Bool { self == LogIndex(firstOf: epoch) }
}

/// What the recoveries that led to a state have not seen.
struct RecoveryHistory: Equatable, Sendable {
    var coverage = LogCoverage()
    /// IDs that may be those of claims and datasets on a disk that was not seen. Ascending.
    var undecided: [ClosedRange<Int>] = []
    var isRenewed = false

    /// The first ID from `id` on that either exists or is known to be deleted.
    func firstDecided(from id: Int) -> Int {
        let position = undecided.partitioningIndex { $0.upperBound >= id }
        guard position < undecided.count, undecided[position].contains(id) else { return id }
        return firstDecided(from: undecided[position].upperBound + 1)
    }
}

extension RecoveryHistory: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        coverage.put(into: &fields)
        fields.put("undecided", undecided.flatMap { [$0.lowerBound, $0.upperBound] })
        fields.put("renewed", flag: isRenewed)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "recovery history")
        coverage = try LogCoverage(from: &fields)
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
    /// Whether a recovery has begun or a late holder has renewed it, and no operator has finished it
    /// since. Any peer may have files of data that the state lacks.
    package var isRecoveryPending: Bool { recoveries.isRenewed }

    mutating func setRecoveryRenewed(_ isRenewed: Bool) -> Outcome {
        guard recoveries.isRenewed != isRenewed else { return .done }
        (recoveries.isRenewed, dirty.recoveries) = (isRenewed, true)
        if isRenewed { effects.changes.settings = true }
        return .done
    }

    /// What the state has of the earlier epochs.
    package var coverage: LogCoverage { recoveries.coverage }

    /// Whether a position is in an earlier epoch, and no recovery has seen it.
    ///
    /// - Parameter spans: What was recorded there.
    package func hasMissed(_ sequence: LogIndex, _ spans: [LogCoverage.Span]) -> Bool {
        sequence.epoch < appliedIndex.epoch && !coverage.includes(sequence, spans)
    }

    /// Whether the state knows neither a claim or dataset with this ID, nor its deletion.
    package func isUndecided(_ id: Int) -> Bool {
        id > catalog.lastID || recoveries.firstDecided(from: id) != id
    }

    /// The highest ID of a claim or a dataset that has been issued.
    package var lastCatalogID: Int { catalog.lastID }

    /// Continues a recovered state in a new epoch, outside the log.
    ///
    /// - Parameters:
    ///   - knownID: The last ID of the state that this one continues. A higher ID that does not exist
    ///     is undecided unless it is among `deleted`, because absence is not a deletion.
    ///   - ends: The last command that committed or discarded a write to each dataset.
    package mutating func beginEpoch(
        _ epoch: Int, covering coverage: LogCoverage, knownID: Int, deleted: Set<Int> = [],
        ends: [DatasetID: LogIndex] = [:]
    ) {
        let start = LogIndex(firstOf: epoch)
        let existing = catalog.claims.keys.map(\.rawValue) + catalog.datasets.keys.map(\.rawValue)
        let decided = deleted.union(existing).filter { $0 > knownID }.sorted()
        catalog.lastID = max(catalog.lastID, decided.last ?? 0, Int(start.rawValue))
        recoveries.undecided.removeAll { $0.upperBound > knownID }
        recoveries.undecided += zip([knownID] + decided, decided + [catalog.lastID + 1])
            .filter { $0 + 1 < $1 }.map { $0 + 1...$1 - 1 }
        for (id, end) in ends where dataset(id) != nil { draftEnds[id] = end }
        (recoveries.coverage, recoveries.isRenewed) = (coverage, rules.hasEpochs)
        (appliedIndex, dirty.header, dirty.recoveries) = (start, true, true)
    }
}
