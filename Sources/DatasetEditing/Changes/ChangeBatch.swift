/// A few changes in memory, sorted and combined as they arrive. Later ones win.
package struct ChangeBatch: Sendable {
    package private(set) var changes: [PathChange] = []

    package init(_ changes: [PathChange] = []) {
        for change in changes { append(change) }
    }

    package var source: any ChangeSource { Source(remaining: changes[...]) }

    package mutating func append(_ change: PathChange) {
        let start = index(of: change.path.key)
        let end = index(of: change.path.key + [change.clears ? 1 : 0])
        let older = start < end && changes[start].path == change.path ? changes[start] : nil
        changes.replaceSubrange(start..<end, with: [change.following(older)])
    }

    private func index(of key: [UInt8]) -> Int {
        changes.suffix(from: key) { $0.path.key }.startIndex
    }

    private struct Source: ChangeSource {
        var remaining: ArraySlice<PathChange>

        mutating func next() -> PathChange? { remaining.popFirst() }
    }
}
