import Importer

extension DraftView {
    /// The changes that create a copy of a subtree at another path, with its attributes.
    ///
    /// The source throws `missingPath` if `from` does not exist, and `TooManyPaths`.
    package func flatten(_ from: EditPath, to: EditPath, time: Int64) -> any ChangeSource {
        Flattening(view: self, start: (from, to), time: time, counter: PathCounter(reader))
    }
}

extension TreeReader {
    /// The changes that put an entry at a path without linking to any directory.
    package func flatten(_ entry: TreeEntry, at path: EditPath, time: Int64) -> any ChangeSource {
        guard entry.isDirectory else {
            return ChangeBatch([PathChange(path, .put(entry), time: time)]).source
        }
        return DraftView(root: entry.cid, runs: [], reader: self).flatten(
            .root, to: path, time: time)
    }
}

private struct Flattening: ChangeSource {
    let view: DraftView
    var start: (from: EditPath, to: EditPath)?
    let time: Int64
    let counter: PathCounter
    var open: [(children: ChildCursor, destination: EditPath)] = []

    mutating func next() async throws -> PathChange? {
        if let (from, to) = start {
            start = nil
            let node = try await view.rootNode().descendant(from.components)
            guard let entry = try await node.resolve() else { throw EditError.missingPath(from) }
            return try await change(for: ChildCursor.Child(node: node, entry: entry), at: to)
        }
        while let last = open.indices.last {
            let child = try await open[last].children.next()
            if let name = open[last].children.invalidName { throw EditError.invalidName(name) }
            if let child {
                let path = try open[last].destination.appending(child.entry.path.name)
                return try await change(for: child, at: path)
            }
            open.removeLast()
        }
        return nil
    }

    private mutating func change(for child: ChildCursor.Child, at path: EditPath) async throws
        -> PathChange
    {
        let attributes = try await view.record(of: child.entry).attributes
        if let file = child.entry.entry, !file.isDirectory {
            return PathChange(path, .put(file), time: time, attributes: attributes)
        }
        open.append((ChildCursor(child.node, counter: counter), path))
        var metadata = try await child.node.reader.directory(of: child.node.stored)?.metadata
        if case .directory(let given?) = child.entry.change?.action { metadata = given }
        return PathChange(
            path, .directory(metadata?.isEmpty == false ? metadata : nil), time: time,
            attributes: attributes)
    }
}
