import DatasetEditing
import Importer
import Multiformats
import SeededRandom
import Spill
import Testing

/// Listings reuse what earlier ones found out about removed names and sorted directories.
struct ListingCostTests {
    private let store = BlockStore()

    /// Its cache is too small for the nodes of a large run or HAMT, so visits count as reads.
    private func forgetfulReader() -> TreeReader {
        var reader = TreeReader(
            store, cache: TreeCache(scratch: MemoryScratch(), byteLimit: 1 << 18))
        reader.lineage = 1
        return reader
    }

    private func keys(of view: DraftView, after: String = "", limit: Int = .max) async throws
        -> [String]
    {
        try await view.list(prefix: [], delimiter: [], after: Array(after.utf8), limit: limit).items
            .map { text($0.key) }
    }

    private func removals(of keys: some Sequence<String>) async throws -> CID {
        try await store.run(keys.flatMap { change($0, .remove).pruningAncestors() })
    }

    @Test(arguments: [ImportOptions.with(), .smallHAMTs])
    func aListingPassesRemovedNamesOnlyOnce(options: ImportOptions) async throws {
        let tree = Tree(fileCount: 1000, prefix: "d/f")
        let (names, root) = (tree.keys.sorted(), try store.importing(tree, options).cid)
        let reader = forgetfulReader()
        var runs = [try await removals(of: names[..<990])]
        _ = try await keys(of: DraftView(root: root, runs: runs, reader: reader), limit: 1)
        runs.append(try await removals(of: names[990..<992]))
        let count = try await store.readCount {
            let view = DraftView(root: root, runs: runs, reader: reader)
            let first = try await keys(of: view, limit: 1)
            #expect(first == [names[992]])
        }
        #expect(count < 60)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func listingsFollowWritesAndMergesOverRemovedNames(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let tree = Tree(fileCount: 120, prefix: "d/").merging(Tree(fileCount: 40, prefix: "e/f/")) {
            $1
        }
        let root = try store.importing(tree, seed % 2 == 0 ? .smallHAMTs : .with()).cid
        let (names, put) = (tree.keys.sorted(), PathChange.Action.put(try store.file("x")))
        var (present, runs, reader) = (Set(names), [CID](), store.reader)
        reader.lineage = 1
        for step in 1...16 {
            let start = Int.random(in: names.indices, using: &random)
            if step % 3 == 0 {
                let added = [names[start], names[start] + "-new"]
                runs.append(try await store.run(added.map { change($0, put) }))
                present.formUnion(added)
            } else {
                let removed = present.sorted().filter { $0 >= names[start] }.prefix(45)
                runs.append(try await removals(of: removed))
                present.subtract(removed)
            }
            if step % 5 == 0 {
                let merged = try await RunWriter.write(
                    reader.changes(inRuns: runs.suffix(3)), emit: store.store)
                runs = runs.dropLast(3) + [merged.root]
            }
            let view = DraftView(root: root, runs: runs, reader: reader)
            for after in ["", names[Int.random(in: names.indices, using: &random)], ""] {
                let listed = try await keys(of: view, after: after)
                #expect(listed == present.filter { $0 > after }.sorted(), "step \(step)")
            }
        }
    }

    /// Directories are emptied, removed and replaced, while older views and versions stay in use.
    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func aSharedCacheChangesNoListing(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let options: ImportOptions = seed % 2 == 0 ? .smallHAMTs : .with()
        let tree = ["a/", "a/b/", "c/"].reduce(into: Tree()) { tree, prefix in
            tree.merge(Tree(fileCount: 40, prefix: prefix + "f")) { $1 }
        }
        let (names, put) = (tree.keys.sorted(), PathChange.Action.put(try store.file("x")))
        var reader = store.reader
        reader.lineage = 1
        var views = [
            DraftView(root: try store.importing(tree, options).cid, runs: [], reader: reader)
        ]
        for step in 1...20 {
            let (last, start) = (views[step - 1], Int.random(in: names.indices, using: &random))
            var (root, runs) = (last.root, last.runs)
            switch Int.random(in: 0..<8, using: &random) {
            case 0:
                let edit = names[start...].prefix(9).map { change($0 + "-\(step)", put) }
                root = try await store.apply(edit, to: root, options).root.cid
            case 1: runs.append(try await removals(of: [["a", "a/b", "c"][start % 3]]))
            case 2, 3: runs.append(try await store.run([change(names[start], put)]))
            default: runs.append(try await removals(of: names[start...].prefix(45)))
            }
            views.append(DraftView(root: root, runs: runs, reader: reader))
            for view in [views[step], views[start % step]] {
                let uncached = DraftView(root: view.root, runs: view.runs, reader: store.reader)
                for after in [names[start], ""] {
                    let expected = try await keys(of: uncached, after: after)
                    #expect(try await keys(of: view, after: after) == expected, "step \(step)")
                }
            }
        }
    }

    @Test func lookupsInOneDirectorySearchTheOtherRunsOnce() async throws {
        let tree = Tree(fileCount: 50, prefix: "d/kept/f")
        var runs: [CID] = []
        for number in 0..<20 { runs.append(try await removals(of: ["d/other/\(number)"])) }
        let reader = TreeReader(store, cache: TreeCache(scratch: MemoryScratch(), byteLimit: 0))
        var view = DraftView(root: try store.importing(tree).cid, runs: runs, reader: reader)
        let names = tree.keys.sorted()
        _ = try await view.entry(at: path(names[0]))
        let count = try await store.readCount { [view] in
            for name in names {
                let entry = try await view.entry(at: path(name))
                #expect(entry != nil)
            }
        }
        #expect(count <= 2 * names.count)

        let before = view
        try await view.stage([change("d/kept", .remove)])
        #expect(try await before.entry(at: path(names[0])) != nil)
        #expect(try await view.entry(at: path(names[0])) == nil)
    }

    @Test func aDirectoryIsAnObjectOnlyIfAListingReturnsIt() async throws {
        let tree = Tree(fileCount: 200, prefix: "d/f")
        let (names, root) = (tree.keys.sorted(), try store.importing(tree, .smallHAMTs).cid)
        for keptCount in 0...1 {
            let run = try await store.run(names.dropLast(keptCount).map { change($0, .remove) })
            let view = DraftView(root: root, runs: [run], reader: store.reader)
            let directory = try #require(await view.entry(at: path("d")))
            let isObject = try await view.isObject(directory) { _ in false }
            #expect(isObject == (keptCount == 0))
            #expect(try await keys(of: view) == (isObject ? ["d/"] : names.suffix(1)))
        }
    }

    @Test func aChangedHAMTIsNotSortedAgain() async throws {
        var random = SeededGenerator(seed: 1)
        let tree = Tree(fileCount: 1500, prefix: "f")
        var (present, root) = (Set(tree.keys), try store.importing(tree, .smallHAMTs).cid)
        let (reader, file) = (forgetfulReader(), try store.file("changed"))
        _ = try await keys(of: DraftView(root: root, runs: [], reader: reader), limit: 1)
        for step in 0..<6 {
            let old = present.sorted().shuffled(using: &random)
            let changes = [
                change(old[0], .remove), change(old[1], .put(file)),
                change(["a", "f7", "z"][step % 3] + "-\(step)", .put(file)),
            ]
            root = try await store.apply(changes, to: root, .smallHAMTs).root.cid
            present.remove(old[0])
            present.insert("\(changes[2].path)")
            let view = DraftView(root: root, runs: [], reader: reader)
            let count = try await store.readCount { _ = try await keys(of: view, limit: 1) }
            #expect(count < 50)
            let page = try await view.list(prefix: [], delimiter: [], after: [], limit: .max)
            #expect(page.items.map { text($0.key) } == present.sorted())
            let replaced = try #require(await view.entry(at: path(old[1])))
            #expect(page.items.contains(.object(replaced)))
        }
    }

    @Test func aHAMTIsSortedAgainIfItsPreviousVersionIsGone() async throws {
        let (cache, other) = (TreeCache(scratch: MemoryScratch(), byteLimit: 0), BlockStore())
        var (reader, later) = (TreeReader(store, cache: cache), TreeReader(other, cache: cache))
        (reader.lineage, later.lineage) = (1, 1)
        let (first, second) = (Tree(fileCount: 50, prefix: "a"), Tree(fileCount: 50, prefix: "b"))
        let roots = try [store.importing(first, .smallHAMTs), other.importing(second, .smallHAMTs)]
        _ = try await keys(of: DraftView(root: roots[0].cid, runs: [], reader: reader))
        let listed = try await keys(of: DraftView(root: roots[1].cid, runs: [], reader: later))
        #expect(listed == second.keys.sorted())
    }
}
