import DatasetEditing
import Importer
import Multiformats
import Testing

struct BoundedWalkTests {
    private let store = BlockStore()

    private var reader: TreeReader {
        var reader = store.reader
        reader.repeatLimit = RepeatLimit(pathCount: 100, pathsPerEntry: 2)
        return reader
    }

    /// A tree in which each level links twice to the one below.
    private func doubling(_ bottom: TreeEntry, levelCount: Int = 30) throws -> TreeEntry {
        try (0..<levelCount).reduce(bottom) { entry, _ in try directory(["a", "b"], of: entry) }
    }

    private func directory(_ names: [String], of entry: TreeEntry) throws -> TreeEntry {
        let links = names.map {
            DagPBLink(cid: entry.cid, name: Array($0.utf8), tsize: entry.cumulativeByteCount)
        }
        let block = DagPBNode(links: links, data: [0x08, 0x01]).encoded()
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagPB, block)
        store.store(cid, block)
        return TreeEntry(cid: cid, block: block)
    }

    private func chain(levelCount: Int, name: String = "a") throws -> TreeEntry {
        try (0..<levelCount).reduce(store.file("x")) { entry, _ in try directory([name], of: entry)
        }
    }

    @Test func flatteningStopsAtTheRepeatLimit() async throws {
        let tree = try doubling(store.file("x"))
        await #expect(throws: TooManyPaths.self) {
            try await reader.flatten(tree, at: path("copy"), time: 0).all()
        }
    }

    @Test func distinctEntriesRaiseTheRepeatLimit() async throws {
        let tree = try directory(["a", "b", "c"], of: store.importing(Tree(fileCount: 300)))
        #expect(try await reader.flatten(tree, at: path("copy"), time: 0).all().count == 904)
    }

    @Test func comparingVersionsGivesUpOnRepeatedDirectories() async throws {
        let (old, new) = (try doubling(store.file("x")), try doubling(store.file("y")))
        let paths = try await ChangedPaths(
            of: new.cid, in: reader, since: old.cid, in: reader, keepsDirectories: true)
        let rows = try #require(try await paths?.all())
        #expect(rows.count < 500 && rows.last?.path == path("b"))
    }

    @Test func mergingDirectoriesStopsAtTheRepeatLimit() async throws {
        let (old, new) = (try doubling(store.file("x")), try doubling(store.file("y")))
        let editor = TreeEditor(reader: reader, options: .with(), conflicts: .refuse)
        await #expect(throws: TooManyPaths.self) {
            try await editor.apply(
                ChangeBatch([PathChange(.root, .put(new))]).source, to: old.cid, emit: store.store)
        }
    }

    @Test func aListingThatFindsNoKeyStopsAtTheRepeatLimit() async throws {
        let tree = try doubling(directory([".."], of: store.file("x")))
        await #expect(throws: TooManyPaths.self) {
            try await DraftView(root: tree.cid, runs: [], reader: reader)
                .list(prefix: [], delimiter: [], after: [], limit: 10)
        }
    }

    @Test func aWalkThatIsServedFromTheCacheCanBeCancelled() async throws {
        let (tree, reader) = (try doubling(store.file("x"), levelCount: 3), reader)
        _ = try await reader.totals(of: tree)
        let walk = Task {
            withUnsafeCurrentTask { $0?.cancel() }
            return try await reader.flatten(tree, at: path("copy"), time: 0).all()
        }
        await #expect(throws: CancellationError.self) { try await walk.value }
    }

    @Test(arguments: [(levelCount: 1000, nameByteCount: 1), (levelCount: 32, nameByteCount: 1020)])
    func anEditCannotCreateAPathBeyondTheLimits(levelCount: Int, nameByteCount: Int) async throws {
        let tree = try chain(
            levelCount: levelCount, name: String(repeating: "n", count: nameByteCount))
        let root = try directory(["tree"], of: tree).cid
        let (fitting, excessive) = (
            String(repeating: "dir/", count: 24), String(repeating: "dir/", count: 25)
        )
        #expect(try await store.move("tree", to: fitting, in: root).isChanged)
        #expect(
            try await refusal { _ = try await store.move("tree", to: excessive, in: root) } != nil)
        let copy = [change(excessive, .put(tree))]
        #expect(try await refusal { _ = try await store.apply(copy, to: root) } != nil)
    }

    @Test func aTreeBeyondThePathLimitCanBeRemoved() async throws {
        let root = try chain(levelCount: 2100).cid
        #expect(try await store.apply([change("a", .remove)], to: root).removedCount == 1)
    }

    @Test func aTreeWithVeryManyPathsCanBeMoved() async throws {
        let root = try directory(["tree"], of: doubling(store.file("x"), levelCount: 40)).cid
        #expect(try await store.move("tree", to: "below/tree", in: root).isChanged)
    }
}
