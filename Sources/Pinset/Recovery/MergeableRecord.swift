import ShardPlanner

/// A claim or a dataset, whose copies from several epochs are merged setting by setting (RFC 0034).
package protocol MergeableRecord: Equatable, Sendable {
    /// Their indexes are stored. Together they cover every field.
    static var settings: [MergeableSetting<Self>] { get }
    var changes: ChangeHistory { get set }
}

/// One or more fields of a record that change together, with their rules.
package struct MergeableSetting<Record>: Sendable {
    /// How a running daemon treats a change that only a late disk has.
    package enum LateChange: Sendable {
        case repeated
        /// It asks for another recovery.
        case reported
        /// The same, but only for a change by a command, because a recovery changes the value too.
        case reportedIfNoted
        /// Two copies can differ although no user has changed either.
        case ignored
    }

    /// For reports.
    package let name: String
    package var whenLate = LateChange.reported
    /// Whether cluster version 4 notes its changes.
    var isInVersion4 = true
    package let differs: @Sendable (_ old: Record, _ new: Record) -> Bool
    /// Whether a change of other fields shows that this value is wanted. Needs cluster version 5.
    var isConfirmed: @Sendable (_ old: Record, _ new: Record) -> Bool = { _, _ in false }
    package let copy: @Sendable (_ source: Record, _ target: inout Record) -> Void
    /// Decides a conflict. By default, the change from the later epoch stays.
    package var resolve: @Sendable (_ later: inout Record, _ earlier: Record, Spread) -> Void = {
        _, _, _ in
    }
}

extension MergeableSetting {
    init<Value: Equatable & Sendable>(
        _ name: String, _ path: any WritableKeyPath<Record, Value> & Sendable,
        whenLate: LateChange = .reported,
        resolve: @escaping @Sendable (_ later: Value, _ earlier: Value, Spread) -> Value = {
            later, _, _ in later
        }
    ) {
        self.init(
            name: name, whenLate: whenLate, differs: { $0[keyPath: path] != $1[keyPath: path] },
            copy: { $1[keyPath: path] = $0[keyPath: path] },
            resolve: { $0[keyPath: path] = resolve($0[keyPath: path], $1[keyPath: path], $2) })
    }
}

extension MergeableRecord {
    /// Appends a setting for all fields that the others omit, so that none can be forgotten.
    static func withRemainder(
        _ named: [MergeableSetting<Self>],
        resolve: @escaping @Sendable (_ later: inout Self, _ earlier: Self, Spread) -> Void = {
            _, _, _ in
        }
    ) -> [MergeableSetting<Self>] {
        let differs = { @Sendable (old: Self, new: Self) in
            var updated = old
            for setting in named.reversed() { setting.copy(new, &updated) }
            updated.changes = new.changes
            return updated != new
        }
        return named + [
            MergeableSetting(
                name: "details", whenLate: .ignored, isInVersion4: false, differs: differs,
                copy: { $1 = $0 }, resolve: resolve)
        ]
    }

    /// This record as the successor of another.
    ///
    /// - Parameter position: See `Catalog.changePosition`.
    func succeeding(_ previous: @autoclosure () -> Self?, at position: LogIndex?) -> Self {
        guard let position, let previous = previous(), previous != self else { return self }
        var record = self
        record.changes.formUnion(previous.changes)
        let isVersion4 = position.isFirstOfEpoch
        for (index, setting) in Self.settings.enumerated() where setting.isInVersion4 || !isVersion4
        {
            if setting.differs(previous, self) || !isVersion4 && setting.isConfirmed(previous, self)
            {
                record.changes.note(index, at: position)
            }
        }
        return record
    }
}
