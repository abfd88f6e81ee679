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
        if leaf.isEmpty, let position = try await reader.position(from: bound, in: reader.run(run))
        {
            leaf = try await reader.changes(from: position)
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
        guard let position = try await position(from: path.key, in: self.run(run)),
            position.path == path
        else { return nil }
        return try await changes(from: position).first
    }

    func run(_ root: CID) async throws -> Run { .stored(try await outline(root)) }

    /// The first change whose path is not below `bound`; `nil` if the run has no more.
    func position(from bound: [UInt8], in run: Run) async throws -> RunPosition? {
        switch run {
        case .stored(let root): return try await position(from: bound, below: root)
        case .staged(let changes):
            let rest = changes.suffix(from: bound) { $0.path.key }
            return rest.isEmpty ? nil : RunPosition(leaf: run, index: rest.startIndex)
        }
    }

    /// The changes from a position to the end of its leaf.
    func changes(from position: RunPosition) async throws -> ArraySlice<PathChange> {
        switch position.leaf {
        case .stored(let outline): try await runNode(outline.cid).changes[position.index...]
        case .staged(let changes): changes[position.index...]
        }
    }

    private func position(from bound: [UInt8], below root: RunOutline) async throws -> RunPosition?
    {
        var node = root
        var previous: ArraySlice<UInt8>?
        while let index = node.index(from: bound) {
            if node.children.isEmpty { return RunPosition(leaf: .stored(node), index: index) }
            if index > 0 { previous = node.key(at: index - 1) }
            let child = try await outline(node.children[index])
            guard child.count > 0, child.key(at: child.count - 1) == node.key(at: index),
                previous?.lexicographicallyPrecedes(child.key(at: 0)) ?? true
            else { throw EditError.corruptRun(child.cid) }
            node = child
        }
        return nil
    }
}
