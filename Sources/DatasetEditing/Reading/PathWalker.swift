import Multiformats

/// Looks up paths in a tree. Neighbouring paths share the lookups of the directories above them.
package struct PathWalker: Sendable {
    let reader: TreeReader
    /// From the top of the tree down to the path that was last opened.
    private var open: [(path: EditPath, entry: TreeEntry?)]

    /// - Parameter root: `nil` for a tree that has nothing.
    package init(root: CID?, reader: TreeReader) async throws {
        var entry: TreeEntry?
        if let root { entry = try await reader.entry(root) }
        self.init(entry, at: .root, reader: reader)
    }

    /// - Parameter top: Contains every path that is looked up.
    init(_ entry: TreeEntry?, at top: EditPath, reader: TreeReader) {
        self.reader = reader
        open = [(top, entry)]
    }

    /// Reads only the directories above the path.
    mutating func cid(at path: EditPath) async throws -> CID? {
        guard path != open[0].path, let parent = path.parent else { return open[0].entry?.cid }
        try await descend(to: parent)
        return try await reader.link(named: path.name, in: open[open.count - 1].entry)?.cid
    }

    /// The path of the file or symlink that is where a change needs a directory.
    mutating func file(obstructing change: PathChange) async throws -> EditPath? {
        guard change.createdKind != nil,
            let directory = change.clears ? change.path.parent : change.path,
            open[0].path.contains(directory)
        else { return nil }
        try await descend(to: directory)
        return open.first { $0.entry.map { !$0.isDirectory && !$0.isLost } == true }?.path
    }

    private mutating func descend(to path: EditPath) async throws {
        while !open[open.count - 1].path.contains(path) { open.removeLast() }
        while let parent = open.last, let name = parent.path.childName(toward: path) {
            let entry = try await reader.entry(named: name, in: parent.entry)
            open.append((parent.path.child(name), entry))
        }
    }
}
