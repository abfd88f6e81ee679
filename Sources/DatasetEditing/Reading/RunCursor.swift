import Multiformats

/// Reads the changes of one run in order, with one leaf in memory.
package struct RunCursor: ChangeSource {
    private let run: CID
    private let reader: TreeReader
    private var leaf: ArraySlice<PathChange> = []
    /// The least key that follows `leaf`.
    private var bound: [UInt8] = []

    init(run: CID, reader: TreeReader) {
        self.run = run
        self.reader = reader
    }

    /// Continues at the first change whose path is not below `path` in the order of paths.
    package mutating func seek(to path: EditPath) { (leaf, bound) = ([], path.key) }

    package mutating func next() async throws -> PathChange? {
        if leaf.isEmpty {
            leaf = try await reader.changes(from: bound, in: reader.runNode(run))
            if let last = leaf.last { bound = last.path.key + [0] }
        }
        return leaf.popFirst()
    }
}

extension TreeReader {
    package func cursor(inRun run: CID) -> RunCursor { RunCursor(run: run, reader: self) }

    /// - Parameter runs: Oldest first.
    package func changes(inRuns runs: [CID]) -> ChangeMerge { ChangeMerge(runs.map(cursor)) }

    /// The run's change of exactly this path.
    package func change(at path: EditPath, inRun run: CID) async throws -> PathChange? {
        let change = try await changes(from: path.key, in: runNode(run)).first
        return change?.path == path ? change : nil
    }

    /// The changes from `bound` to the end of their leaf; empty if the run has no more.
    func changes(from bound: [UInt8], in root: RunNode) async throws -> ArraySlice<PathChange> {
        var node = root
        var previous: EditPath?
        while !node.children.isEmpty {
            let rest = node.children.suffix(from: bound) { $0.last.key }
            guard let child = rest.first else { return [] }
            if rest.startIndex > 0 { previous = node.children[rest.startIndex - 1].last }
            node = try await runNode(child.cid)
            guard node.last == child.last, let first = node.first,
                previous.map({ $0 < first }) ?? true
            else { throw EditError.corruptRun(child.cid) }
        }
        return node.changes.suffix(from: bound) { $0.path.key }
    }
}
