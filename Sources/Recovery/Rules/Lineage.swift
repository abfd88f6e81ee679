import Pinset
import ShardPlanner

/// A value as of one position in the log.
struct RecordCopy<Value> {
    var value: Value
    let position: LogIndex
}

/// What each epoch has seen of the earlier ones. It decides between copies from several epochs.
struct Lineage {
    private var coverages: [Int: LogCoverage] = [:]

    mutating func add(_ coverage: LogCoverage, of epoch: Int) { coverages[epoch] = coverage }

    /// Whether the state at `observer` had what was recorded at a position.
    func hasSeen(_ position: LogIndex, _ spans: [LogCoverage.Span], at observer: LogIndex) -> Bool {
        guard position.epoch < observer.epoch else { return position <= observer }
        return coverages[observer.epoch]?.includes(position, spans) == true
    }

    func hasSeen(_ position: LogIndex, of id: Int, at observer: LogIndex) -> Bool {
        hasSeen(position, [.init(copyOf: id, at: position)], at: observer)
    }

    /// Merges the copies of a claim or a dataset. A setting that one side has changed comes from that
    /// side. If both have changed it, its own rule decides.
    ///
    /// - Parameter copies: One for each epoch, the newest first.
    /// - Returns: Also the names of the settings that were in conflict.
    func merged<Record: MergeableRecord>(
        _ copies: [RecordCopy<Record>], of id: Int, on spread: Spread
    ) -> (record: Record, conflicts: [String]) {
        var (record, conflicts) = (copies[0].value, [String]())
        guard copies.count > 1 else { return (record, []) }
        // The last setting replaces the whole record.
        for (index, setting) in Record.settings.enumerated().reversed() {
            var best = copies[0]
            for other in copies.dropFirst() {
                var changes = best.value.changes
                changes.formUnion(other.value.changes)
                switch (lacks(best, other, index, of: id), lacks(other, best, index, of: id)) {
                case (true, true):
                    if setting.whenLate != .ignored, setting.differs(best.value, other.value) {
                        conflicts.append(setting.name)
                    }
                    let last = changes.positions(of: index).last
                    let isLater = other.value.changes.positions(of: index).last == last
                    let earlier = isLater ? exchange(&best, with: other) : other
                    setting.resolve(&best.value, earlier.value, spread)
                case (true, false): best = other
                case (false, true): break
                case (false, false):
                    let epoch = changes.positions(of: index).last?.epoch ?? 0
                    if mayBeNewer(other.position, than: best.position, in: epoch, of: id) {
                        best = other
                    }
                }
                best.value.changes = changes
            }
            setting.copy(best.value, &record)
        }
        for copy in copies { record.changes.formUnion(copy.value.changes) }
        return (record, conflicts)
    }

    /// Orders the layouts of the same content, the one to use first: the most readable, then one that
    /// no later epoch has seen and replaced, then the strongest.
    func ranked<Value>(_ copies: [RecordCopy<Value>], strength: (Value) -> LayoutStrength) -> [(
        value: Value, isCurrent: Bool
    )] {
        guard copies.count > 1 else { return copies.map { ($0.value, true) } }
        return copies.map { copy in
            let isCurrent = !copies.contains {
                $0.position > copy.position && hasSeen(copy.position, [], at: $0.position)
            }
            let found = strength(copy.value)
            // A later epoch that has not seen a copy has begun with an older one.
            let key = (
                found.readability, isCurrent ? 1 : 0, found, -copy.position.epoch, copy.position
            )
            return (value: copy.value, isCurrent: isCurrent, key: key)
        }.sorted { $0.key > $1.key }.map { ($0.value, $0.isCurrent) }
    }

    /// Whether `other` has a change of a setting that `copy` certainly lacks.
    private func lacks<Record: MergeableRecord>(
        _ copy: RecordCopy<Record>, _ other: RecordCopy<Record>, _ setting: Int, of id: Int
    ) -> Bool {
        let own = copy.value.changes.positions(of: setting)
        return other.value.changes.positions(of: setting).contains { change in
            if own.contains(where: { $0.epoch == change.epoch && $0 >= change }) { return false }
            return !change.isFirstOfEpoch || !hasSeen(change, of: id, at: copy.position)
        }
    }

    /// Cluster version 4 does not note when in an epoch a setting changed, so the copy wins that has
    /// seen more of that epoch.
    private func mayBeNewer(_ copy: LogIndex, than later: LogIndex, in epoch: Int, of id: Int)
        -> Bool
    {
        if hasSeen(copy, of: id, at: later) { return false }
        let reach = [copy, later].map {
            $0.epoch == epoch ? $0 : coverages[$0.epoch]?.horizon(of: epoch) ?? .beforeFirst
        }
        return copy.epoch == epoch || reach[0] >= reach[1]
    }
}

extension RecordCopy: Sendable where Value: Sendable {}

extension Array {
    /// The newest copy of each epoch, the newest first. It has all earlier changes of its epoch.
    func newestOfEachEpoch<Value>() -> Self where Element == RecordCopy<Value> {
        guard count > 1 else { return self }
        var epochs: Set<Int> = []
        return sorted { $0.position > $1.position }.filter {
            epochs.insert($0.position.epoch).inserted
        }
    }
}

extension ShardLayout {
    /// The records that list the layout's shards.
    var shardLists: [UploadID] { layers.isEmpty ? [upload] : layers }
}
