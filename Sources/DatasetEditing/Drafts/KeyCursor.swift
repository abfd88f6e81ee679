import Importer

/// Reads a subtree of a view in the byte order of its keys, where a directory's key ends in "/".
///
/// That differs from the order of names only for a directory whose name continues, in a sibling,
/// with a byte below "/": `a.txt` precedes `a/`. Such directories wait on a stack.
struct KeyCursor {
    private struct Level {
        var children: ChildCursor
        var following: ChildCursor.Child?
        /// The last one has the least key.
        var waiting: [ChildCursor.Child] = []
    }

    private let counter: PathCounter
    private var levels: [Level] = []

    /// Starts at the first key that is not below `start`, which is relative to `directory`.
    init(_ directory: ViewNode, from start: [UInt8], counter: PathCounter) async throws {
        self.counter = counter
        // No name contains a NUL byte, so this bound selects the same keys.
        var rest = (start.firstIndex(of: 0).map { start[..<$0] + [1] } ?? start)[...]
        var directory = directory
        while true {
            let bound = Array(
                rest[..<(rest.firstIndex(of: .slash).map { $0 + 1 } ?? rest.endIndex)])
            rest = rest.dropFirst(bound.count)
            var level = Level(children: ChildCursor(directory, from: bound, counter: counter))
            // A client chooses the bound, and each candidate costs a lookup.
            let ends = bound.indices.prefix(ImportPath.maximumNameByteCount + 1)
            for end in ends where bound[end] <= .slash {
                let name = Array(bound[..<end])
                // The bound has no slash or NUL before its end, so only a short name can be invalid.
                guard end > 2 || DirectoryEntry.isPathComponent(name) else { continue }
                let node = try await directory.child(name)
                if let entry = try await node.resolve(), entry.kind == .directory {
                    level.waiting.append(ChildCursor.Child(node: node, entry: entry))
                }
            }
            let isInside = !rest.isEmpty && level.waiting.last?.entry.path.name == bound.dropLast()
            if isInside { directory = level.waiting.removeLast().node }
            levels.append(level)
            guard isInside else { return }
        }
    }

    /// The next file or directory. A directory's entries are skipped unless `enter` is called.
    mutating func next() async throws -> ChildCursor.Child? {
        while let last = levels.indices.last {
            if levels[last].following == nil {
                levels[last].following = try await levels[last].children.next()
            }
            let following = levels[last].following
            if let waiting = levels[last].waiting.last,
                following.map({ waiting.entry.key.precedes($0.entry.key) }) ?? true
            {
                return levels[last].waiting.removeLast()
            }
            levels[last].following = nil
            guard let following else {
                levels.removeLast()
                continue
            }
            guard following.entry.kind == .directory else { return following }
            levels[last].waiting.append(following)
        }
        return nil
    }

    mutating func enter(_ directory: ViewNode) {
        levels.append(Level(children: ChildCursor(directory, counter: counter)))
    }
}
