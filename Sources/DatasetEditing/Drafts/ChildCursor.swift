import Importer

/// Reads the entries of one directory of a view in the order of their names, from any position.
struct ChildCursor: Sendable {
    struct Child {
        let node: ViewNode
        let entry: ViewEntry
    }

    private let parent: ViewNode
    private let counter: PathCounter?
    private var listing: PathCounter.Listing?
    /// The least name that has not been examined.
    private var bound: [UInt8]
    private var isStarted = false
    private var stored: ArraySlice<DirectoryEntry> = []
    /// Continues `stored` for a HAMT.
    private var table: SortedDirectory?
    /// The next name in each of the parent's runs.
    private var changedNames: [[UInt8]?] = []
    /// One of the skipped names that cannot be part of a path. Only a CAR can contain them.
    private(set) var invalidName: [UInt8]?

    /// - Parameters:
    ///   - bound: Must not contain a NUL byte.
    ///   - counter: Of the walk that descends into the entries, if any.
    init(_ parent: ViewNode, from bound: [UInt8] = [], counter: PathCounter?) {
        self.counter = counter
        self.parent = parent
        self.bound = bound
    }

    mutating func next() async throws -> Child? {
        if !isStarted { try await start() }
        while let node = try await nextNode() {
            try listing?.count()
            if let entry = try await node.resolve() { return Child(node: node, entry: entry) }
        }
        return nil
    }

    private mutating func start() async throws {
        isStarted = true
        for run in parent.runs { changedNames.append(try await nextName(in: run)) }
        let reader = parent.reader
        guard let cid = parent.stored?.cid, let node = try await reader.directory(of: parent.stored)
        else { return }
        listing = try counter?.beginListing(cid)
        if node.shards.isEmpty {
            stored = node.entries.suffix(from: bound) { $0.name }
        } else {
            table = try await reader.cache.sortedDirectory(
                cid, entries: EntryCursor(node, reader: reader))
            invalidName = table?.invalidName
        }
    }

    private mutating func nextNode() async throws -> ViewNode? {
        if stored.isEmpty, let table {
            stored = try table.entries(from: bound)
            if stored.isEmpty { self.table = nil }
        }
        while let link = stored.first, !link.isPathComponent {
            invalidName = stored.removeFirst().name
        }
        var least = stored.first?.name
        for case let name? in changedNames where least.map(name.precedes) ?? true { least = name }
        guard let name = least else { return nil }
        bound = name + [1]
        var runs: [Run] = []
        for index in changedNames.indices where changedNames[index] == name {
            runs.append(parent.runs[index])
            changedNames[index] = try await nextName(in: parent.runs[index])
        }
        let link = stored.first?.name == name ? stored.removeFirst() : nil
        return try await ViewNode(
            parent.path.child(name), link: link, runs: runs, reader: parent.reader)
    }

    private func nextName(in run: Run) async throws -> [UInt8]? {
        let next = try await parent.reader.position(from: parent.path.child(bound).key, in: run)
        return next.flatMap { parent.path.childName(toward: $0.path) }
    }
}
