import Algorithms
import Multiformats

/// When commands last changed each setting of a claim or a dataset: a version vector with one log
/// position for each epoch (RFC 0034). Copying or recovering a record adds no position.
///
/// Cluster version 4 stores only the last epoch, and nothing for epoch 0. Such a change has the first
/// position of its epoch, which no command has.
package struct ChangeHistory: Equatable, Sendable {
    private struct Change: Equatable, Comparable, Sendable {
        let setting: Int
        let position: LogIndex

        static func < (left: Self, right: Self) -> Bool {
            (left.setting, left.position) < (right.setting, right.position)
        }
    }

    /// Ascending.
    private var changes: [Change] = []

    /// Whether it needs cluster version 5.
    package var hasPositions: Bool { changes.contains { !$0.position.isFirstOfEpoch } }

    /// Ascending.
    package func positions(of setting: Int) -> [LogIndex] {
        changes.filter { $0.setting == setting }.map(\.position)
    }

    package mutating func note(_ setting: Int, at position: LogIndex) {
        let isReplaced = { (old: LogIndex, new: LogIndex) in
            old <= new && (old.epoch == new.epoch || old.isFirstOfEpoch && new.isFirstOfEpoch)
        }
        if positions(of: setting).contains(where: { isReplaced(position, $0) }) { return }
        changes.removeAll { $0.setting == setting && isReplaced($0.position, position) }
        let change = Change(setting: setting, position: position)
        changes.insert(change, at: changes.partitioningIndex { $0 >= change })
    }

    package mutating func formUnion(_ other: ChangeHistory) {
        for change in other.changes { note(change.setting, at: change.position) }
    }

    func put(into fields: inout FieldWriter) {
        guard let last = changes.last else { return }
        if hasPositions {
            let numbers = changes.flatMap { [LogIndex(rawValue: UInt64($0.setting)), $0.position] }
            fields.put("changes", numbers)
        } else {
            fields.put("epochs", (0...last.setting).map { positions(of: $0).last?.epoch ?? 0 })
        }
    }
}

extension ChangeHistory {
    init(from fields: inout FieldReader) throws(WireError) {
        let epochs: [Int] = try fields.takeOptional("epochs") ?? []
        let numbers: [LogIndex] = try fields.takeOptional("changes") ?? []
        guard epochs.allSatisfy((0..<1 << 22).contains), numbers.count.isMultiple(of: 2),
            max(epochs.count, numbers.count) <= 1 << 12
        else { throw .badValue(what: "change history") }
        for (setting, epoch) in epochs.enumerated() where epoch > 0 {
            note(setting, at: LogIndex(firstOf: epoch))
        }
        for index in stride(from: 0, to: numbers.count, by: 2) {
            let (setting, position) = (numbers[index].rawValue, numbers[index + 1])
            guard setting < 64, position != .beforeFirst else {
                throw .badValue(what: "change history")
            }
            note(Int(setting), at: position)
        }
    }
}
