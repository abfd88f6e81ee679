import Importer

/// Reads the entries of one directory of a view in the order of their names, from any position.
struct ChildCursor: Sendable {
    struct Child {
        let node: ViewNode
        let entry: ViewEntry
    }

    /// So many consecutive names without an entry are remembered as a gap.
    private static let gapNameCount = 16

    private let parent: ViewNode
    private let counter: PathCounter?
    private var listing: PathCounter.Listing?
    /// The least name that has not been examined.
    private var bound: [UInt8]
    private var isStarted = false
    private var stored: ArraySlice<DirectoryEntry> = []
    /// Continues `stored` for a HAMT.
    private var table: SortedListing?
    /// The gaps that `bound` has not reached.
    private var gaps: [NameGaps.Gap] = []
    /// Of the gaps that it has reached, the one that ends last.
    private var skipped: NameGaps.Gap?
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
        let first = bound
        var (found, missingCount) = (Child?.none, 0)
        while found == nil, let node = try await nextNode() {
            try listing?.count()
            found = try await node.resolve().map { Child(node: node, entry: $0) }
            // An emptied directory may have cost any number of names.
            if found == nil { missingCount += node.runs.isEmpty ? 1 : Self.gapNameCount }
        }
        if missingCount >= Self.gapNameCount, invalidName == nil {
            parent.noteGap(from: first, to: found?.entry.path.name)
        }
        return found
    }

    private mutating func start() async throws {
        isStarted = true
        gaps = parent.knownGaps
        for run in parent.runs { changedNames.append(try await nextName(in: run, from: bound)) }
        let reader = parent.reader
        guard let cid = parent.stored?.cid, let node = try await reader.directory(of: parent.stored)
        else { return }
        listing = try counter?.beginListing(cid)
        if node.shards.isEmpty {
            stored = node.entries.suffix(from: bound) { $0.name }
        } else {
            table = try await reader.sortedListing(of: cid, at: parent.path)
            invalidName = table?.invalidName
        }
    }

    private mutating func nextNode() async throws -> ViewNode? {
        if !gaps.isEmpty { try await skipGaps() }
        if stored.isEmpty, let table {
            let start = skipped?.ends(after: bound) == true ? skipped?.end : bound
            stored = try start.map(table.entries(from:)) ?? []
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
            changedNames[index] = try await nextName(in: parent.runs[index], from: bound)
        }
        // Within a gap, the link and the older runs have been skipped.
        if skipped?.ends(after: name) == true { return try await parent.child(name) }
        let link = stored.first?.name == name ? stored.removeFirst() : nil
        return try await ViewNode(
            parent.path.child(name), link: link, runs: runs, reader: parent.reader)
    }

    /// Moves the underlying entries, and the runs that a gap accounts for, to the gap's end.
    private mutating func skipGaps() async throws {
        let reached = gaps.filter { !bound.precedes($0.start) }.sorted { $0.ends(after: $1) }
        gaps.removeAll { [bound] in !bound.precedes($0.start) }
        for gap in reached where gap.ends(after: bound) {
            if skipped.map(gap.ends(after:)) ?? true { skipped = gap }
            stored = gap.end.map { stored.suffix(from: $0) { $0.name } } ?? []
            for index in 0..<gap.runCount {
                guard let name = changedNames[index], gap.ends(after: name) else { continue }
                changedNames[index] = nil
                guard let end = gap.end else { continue }
                changedNames[index] = try await nextName(in: parent.runs[index], from: end)
            }
        }
    }

    private func nextName(in run: Run, from bound: [UInt8]) async throws -> [UInt8]? {
        let next = try await parent.reader.position(from: parent.path.child(bound).key, in: run)
        return next.flatMap { parent.path.childName(toward: $0.path) }
    }
}
