import Importer
import Multiformats

/// An existing path of a `DraftView`.
package struct ViewEntry: Equatable, Sendable {
    package let path: EditPath
    package let kind: EntryKind
    /// `nil` for a directory that the draft touches: it has no CID before the commit.
    package let entry: TreeEntry?
    /// The draft's change that set this entry, with its time and attributes.
    package let change: PathChange?
    /// Whether it is a directory of the underlying version that the draft has not removed or made
    /// implied.
    package var isInherited = false
    /// A later change of only its time and attributes.
    var amendment: PathChange?

    /// Whether it is a directory that the draft creates or keeps explicitly.
    package var isExplicit: Bool { kind == .directory && change != nil }

    /// The path as an S3 key. That of a directory ends in "/".
    package var key: [UInt8] {
        kind == .directory && !path.isRoot ? path.joined + [.slash] : path.joined
    }
}

/// Everything that decides what is at a path, whether or not it exists.
struct ViewNode: Sendable {
    private static let probeCount = 64

    let path: EditPath
    let reader: TreeReader
    /// The entry of the underlying tree, unless a change hides it.
    private(set) var stored: TreeEntry?
    /// The visible changes of this path, combined.
    private(set) var change: PathChange?
    /// Is newer than `change`, and may be for other content.
    private var amendment: PathChange?
    /// The runs with visible changes below this path, oldest first.
    private(set) var runs: [Run] = []

    /// The file or symlink here. Entries below the path override it.
    var file: TreeEntry? { change?.file ?? (stored?.isDirectory == false ? stored : nil) }

    /// - Parameters:
    ///   - link: From the underlying directory.
    ///   - runs: Those that are visible in the parent, oldest first.
    init(_ path: EditPath, link: DirectoryEntry?, runs: [Run], reader: TreeReader) async throws {
        self.path = path
        self.reader = reader
        for run in runs {
            var next = try await reader.position(from: path.key, in: run)
            if let own = next, own.path == path {
                apply(try await reader.changes(from: own)[own.index])
                next = try await reader.position(from: path.key + [0], in: run)
            }
            if let next, path.contains(next.path) { self.runs.append(run) }
        }
        if let link, change?.clears != true { stored = try await reader.entry(link) }
    }

    mutating func apply(_ newer: PathChange) {
        if newer.action != .prune { amendment = newer.isAmendment ? newer : nil }
        if newer.isAmendment { return }
        change = newer.following(change)
        if newer.clears { (stored, runs) = (nil, []) }
    }

    func child(_ name: [UInt8]) async throws -> ViewNode {
        let link = try await reader.link(named: name, in: stored)
        return try await ViewNode(path.child(name), link: link, runs: runs, reader: reader)
    }

    func descendant(_ names: [[UInt8]]) async throws -> ViewNode {
        var node = self
        for name in names { node = try await node.child(name) }
        return node
    }

    /// What a commit would put at this path.
    func resolve() async throws -> ViewEntry? {
        guard try await isDirectory() else {
            return file.map {
                ViewEntry(
                    path: path, kind: $0.kind, entry: $0,
                    change: change?.file == nil ? nil : change,
                    amendment: amendment?.applied(to: $0))
            }
        }
        let isUntouched = change == nil && runs.isEmpty && stored?.isDirectory == true
        return ViewEntry(
            path: path, kind: .directory, entry: isUntouched ? stored : nil,
            change: isExplicit ? change : nil,
            isInherited: stored?.isDirectory == true && change?.action != .removeIfEmpty,
            amendment: amendment?.applied(to: nil))
    }

    func hasEntries() async throws -> Bool {
        let node = try await reader.directory(of: stored)
        var links = EntryCursor(node, reader: reader)
        if runs.isEmpty { return try await links.next() != nil }
        // A cursor sorts a HAMT, which a few of its entries usually make unnecessary.
        if node?.shards.isEmpty == false, knownGaps.isEmpty {
            for _ in 0..<Self.probeCount {
                guard let link = try await links.next() else { break }
                guard link.isPathComponent else { return true }
                let child = try await ViewNode(
                    path.child(link.name), link: link, runs: runs, reader: reader)
                if try await child.resolve() != nil { return true }
            }
        }
        var children = ChildCursor(self, counter: nil)
        return try await children.next() != nil || children.invalidName != nil
    }

    private var isExplicit: Bool {
        if case .directory = change?.action { true } else { false }
    }

    private func isDirectory() async throws -> Bool {
        if path.isRoot || isExplicit { return true }
        guard stored?.isDirectory == true else {
            return runs.isEmpty ? false : try await hasEntries()
        }
        switch change?.action {
        case .prune:
            if try await reader.directory(of: stored)?.isEmpty == true { return true }
            return try await hasEntries()
        case .removeIfEmpty: return try await hasEntries()
        default: return true
        }
    }
}
