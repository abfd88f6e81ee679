/// Merges sources into one that has the effect of applying them in turn.
///
/// Removals are kept, because they also apply to whatever is older than all the sources.
package struct ChangeMerge: ChangeSource {
    private var sources: [any ChangeSource]
    /// The next change of each source. The last one has the least path and the oldest source.
    private var heads: [(change: PathChange, source: Int)] = []
    /// Sources that have no entry in `heads` and are not exhausted.
    private var consumed: [Int]
    /// Cleared ancestors of the current path, each with the oldest source that is visible below it.
    private var cleared: [(path: EditPath, oldestSource: Int)] = []

    /// - Parameter sources: Oldest first.
    package init(_ sources: [any ChangeSource]) {
        self.sources = sources
        consumed = Array(sources.indices)
    }

    package mutating func next() async throws -> PathChange? {
        while true {
            while let source = consumed.popLast() {
                if let change = try await sources[source].next() { insert(change, of: source) }
            }
            guard let path = heads.last?.change.path else { return nil }
            if let change = combineHeads(at: path) { return change }
        }
    }

    private mutating func insert(_ change: PathChange, of source: Int) {
        let index = heads.lastIndex { (change.path, source) < ($0.change.path, $0.source) }
        heads.insert((change, source), at: index.map { $0 + 1 } ?? 0)
    }

    private mutating func combineHeads(at path: EditPath) -> PathChange? {
        while let last = cleared.last, !last.path.contains(path) { cleared.removeLast() }
        var combined: PathChange?
        while let (change, source) = heads.last, change.path == path {
            heads.removeLast()
            consumed.append(source)
            guard source >= cleared.last?.oldestSource ?? 0 else { continue }
            combined = change.following(combined)
            if change.clears { cleared.append((path, source)) }
        }
        return combined
    }
}
