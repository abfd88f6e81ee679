import DatasetEditing
import Importer
import Multiformats
import SeededRandom
import Testing

struct DraftViewTests {
    private let store = BlockStore()

    @Test(arguments: 1...25 as ClosedRange<UInt64>)
    func aViewShowsWhatItsCommitProduces(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let view = try await someView(using: &random, isChecked: false)
        var tree = Tree()
        for change in try await view.flatten(.root, to: .root, time: 0).all() {
            let entry = try #require(await view.entry(at: change.path))
            let size = Int(entry.entry?.fileByteCount ?? 0)
            tree["\(change.path)"] =
                entry.kind == .file ? .file(String(repeating: "x", count: size)) : .directory()
        }
        #expect(try await commit(view) == BlockStore().importing(tree, .smallHAMTs).cid)
    }

    @Test(arguments: 1...15 as ClosedRange<UInt64>)
    func mergingAdjacentRunsKeepsTheResult(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let view = try await someView(using: &random, isChecked: true)
        let expected = try await commit(view)
        for range in [0..<2, 1..<3, 1..<4, 0..<4] {
            var runs = view.runs
            let changes = view.reader.changes(inRuns: Array(runs[range]))
            let merged = try await RunWriter.write(changes, emit: store.store)
            runs.replaceSubrange(range, with: [merged.root])
            let other = DraftView(root: view.root, runs: runs, reader: view.reader)
            #expect(try await commit(other) == expected)
        }
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func listingsEqualThoseOfABucket(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let (view, keys) = try await someBucket(using: &random)
        for prefix in ["", "a", "a/", "a.b/a", "a/a-/", "a//", "none/"] {
            for delimiter in ["", "/", ".", "a/"] {
                let after = Bool.random(using: &random) ? "" : somePath(using: &random)
                let expected = Self.listing(
                    keys, prefix: prefix, delimiter: delimiter, after: after)
                let listed = try await view.keys(prefix: prefix, delimiter: delimiter, after: after)
                #expect(listed == expected, "prefix \(prefix), \(delimiter), after \(after)")
            }
        }
    }

    @Test func onlyImpliedDirectoriesDisappearWithTheirLastKey() async throws {
        let root = try store.importing([
            "implied/deep/f": .file("x"), "marked/f": .file("x"), "empty": .directory(),
        ])
        var view = DraftView(root: root.cid, runs: [], reader: store.reader)
        let file = try store.file("x")
        try await view.stage([change("marked", .directory(nil)), change("empty/f", .put(file))])
        for key in ["implied/deep/f", "marked/f", "empty/f"] {
            try await view.stage(change(key, .remove).pruningAncestors())
        }
        #expect(try await view.keys() == ["empty/", "marked/"])
    }

    @Test func pruningSparesAFileThatANewerVersionAdded() async throws {
        let run = try await store.run(change("d/old", .remove).pruningAncestors())
        let newer = try store.importing(["d/old": .file("x"), "d/new": .file("x")]).cid
        let view = DraftView(root: newer, runs: [run], reader: store.reader)
        #expect(try await commit(view) == store.importing(["d/new": .file("x")]).cid)
    }

    @Test func aRefusedWriteStagesNothing() async throws {
        var view = DraftView(root: nil, runs: [], reader: store.reader)
        let put = PathChange.Action.put(try store.file("x"))
        try await view.stage([change("b", put)])
        #expect(
            try await refusal { try await view.stage([change("a", put), change("b/c", put)]) }
                != nil)
        #expect(try await view.keys() == ["b"])
    }

    @Test func aPageCostsTheSameAtAnyPositionOfAHAMT() async throws {
        // Profile v0 needs one read for the kind and size of each file.
        let options = ImportOptions.with(.unixfsV0_2015) { $0.hamtThreshold = 1 }
        let root = try store.importing(Tree(fileCount: 1000, prefix: "f"), options).cid
        let view = DraftView(root: root, runs: [], reader: store.reader)
        _ = try await view.list(prefix: [], delimiter: [], after: [], limit: 1)
        for after in ["f1", "f5", "f98"] {
            let count = try await store.readCount {
                let page = try await view.list(
                    prefix: [], delimiter: [], after: Array(after.utf8), limit: 10)
                #expect(text(page.items[0].key) == after + "0")
            }
            // The page, the entry after it, and the entry that `after` names.
            #expect(count == 12)
        }
    }

    @Test func differencesOmitChangesWithoutEffectAndCanBePaged() async throws {
        let root = try store.importing([
            "d/a": .file("x"), "edited": .file("old"), "gone/f": .file("x"), "same": .file("x"),
        ])
        let put = PathChange.Action.put(try store.file("x"))
        let runs = try await [
            store.run([change("d/b", put), change("edited", put), change("same", put)]),
            store.run([change("d", .remove), change("d/a", put), change("never", .remove)]),
            store.run(change("gone/f", .remove).pruningAncestors()),
        ]
        let view = DraftView(root: root.cid, runs: runs, reader: store.reader)
        var (found, after) = ([String](), EditPath?.none)
        while let difference = try await view.differences(after: after, limit: 1).last {
            found.append("\(difference.status) \(difference.path)")
            after = difference.path
        }
        #expect(
            found == ["removed d", "added d/a", "changed edited", "removed gone", "removed gone/f"])
    }

    @Test func differencesIncludeAFileThatAnImpliedDirectoryReplaces() async throws {
        let root = try store.importing(["w": .file("x")])
        let put = PathChange.Action.put(try store.file("x"))
        let run = try await store.run([change("w/f", put), change("w/g", put)])
        let view = DraftView(root: root.cid, runs: [run], reader: store.reader)
        let first = try await view.differences(after: nil, limit: 1)
        let rest = try await view.differences(after: first.last?.path, limit: 10)
        #expect(
            (first + rest).map { "\($0.status) \($0.path)" } == [
                "removed w", "added w/f", "added w/g",
            ])
    }

    @Test func aFlattenedDirectoryKeepsItsModesAndEmptyDirectories() async throws {
        let options = ImportOptions.with { ($0.preserveMode, $0.maxDirectoryLinks) = (true, 2) }
        var tree = Tree(fileCount: 5, prefix: "d/")
        tree["e"] = .directory(EntryMetadata(mode: 0o700))
        let entry = try store.importing(tree, options)
        let changes = try await store.reader.flatten(entry, at: .root, time: 0).all()
        #expect(try await store.apply(changes, to: nil, options).root == entry)
    }

    private func commit(_ view: DraftView) async throws -> CID {
        try await TreeEditor(reader: view.reader, options: .smallHAMTs, conflicts: .overwrite)
            .apply(view.changes(), to: view.root, emit: store.store).root.cid
    }

    /// The names sort differently as paths and as keys.
    private func somePath(using random: inout SeededGenerator) -> String {
        let names = ["a", "a-", "a.b", "a0", "b"]
        let depth = [1, 2, 2, 3][Int.random(in: 0..<4, using: &random)]
        return (0..<depth).map { _ in names[Int.random(in: names.indices, using: &random)] }
            .joined(separator: "/")
    }

    private func someTree(using random: inout SeededGenerator) -> Tree {
        var tree = Tree()
        for _ in 0..<25 { tree.put(.file("x"), at: somePath(using: &random)) }
        return tree
    }

    /// Four runs over a tree. Unchecked changes stand for a version that changed after the writes.
    private func someView(using random: inout SeededGenerator, isChecked: Bool) async throws
        -> DraftView
    {
        let root = try store.importing(someTree(using: &random), .smallHAMTs).cid
        let put = PathChange.Action.put(try store.file("xx"))
        let actions = [put, put, .remove, .remove, .directory(nil), .removeIfEmpty, .prune]
        var view = DraftView(root: root, runs: [], reader: store.reader)
        for _ in 0..<4 {
            var changes: [PathChange] = []
            for _ in 0..<10 {
                let action = actions[Int.random(in: actions.indices, using: &random)]
                let change = change(somePath(using: &random), action)
                if isChecked, try await refusal({ try await view.stage([change]) }) != nil {
                    continue
                }
                changes.append(change)
            }
            let run = try await store.run(changes)
            view = DraftView(root: root, runs: view.runs + [run], reader: view.reader)
        }
        return view
    }

    /// Puts and deletes objects and directory markers, in a view and in a set of keys.
    private func someBucket(using random: inout SeededGenerator) async throws -> (
        DraftView, Set<String>
    ) {
        let tree = someTree(using: &random)
        var keys = Set(tree.filter { !$0.value.isDirectory }.keys)
        let root = try store.importing(tree, .smallHAMTs).cid
        let put = PathChange.Action.put(try store.file("xx"))
        var view = DraftView(root: root, runs: [], reader: store.reader)
        for step in 1...50 {
            if Bool.random(using: &random), let key = keys.sorted().randomElement(using: &random) {
                let removal = change(key, key.hasSuffix("/") ? .removeIfEmpty : .remove)
                try await view.stage(removal.pruningAncestors())
                keys.remove(key)
            } else {
                let (name, isMarker) = (somePath(using: &random), step % 4 == 0)
                let conflicts =
                    keys.contains { (name + (isMarker ? "/" : "")).hasPrefix($0 + "/") }
                    || !isMarker && keys.contains { $0.hasPrefix(name + "/") }
                let write = change(name, isMarker ? .directory(nil) : put)
                let message = try await refusal { try await view.stage([write]) }
                try #require((message != nil) == conflicts, "\(name) at step \(step)")
                if !conflicts { keys.insert(isMarker ? name + "/" : name) }
            }
            guard step % 15 == 0 else { continue }
            let run = try await store.run(view.staged.changes)
            view = DraftView(root: root, runs: view.runs + [run], reader: view.reader)
        }
        return (view, keys)
    }

    private static func listing(
        _ keys: Set<String>, prefix: String, delimiter: String, after: String
    ) -> [String] {
        let items = keys.filter { $0.hasPrefix(prefix) }.map { key in
            let found =
                delimiter.isEmpty ? nil : key.dropFirst(prefix.count).firstRange(of: delimiter)
            return found.map { key[..<$0.upperBound] + "*" } ?? key
        }
        return Set(items).filter { $0.replacing("*", with: "") > after }.sorted()
    }
}

extension DraftView {
    /// All pages of a listing. Common prefixes end in "*".
    fileprivate func keys(prefix: String = "", delimiter: String = "", after: String = "")
        async throws -> [String]
    {
        var (keys, after) = ([String](), Array(after.utf8))
        while true {
            let page = try await list(
                prefix: Array(prefix.utf8), delimiter: Array(delimiter.utf8), after: after, limit: 2
            )
            keys += page.items.map { text($0.key) + ($0 == .commonPrefix($0.key) ? "*" : "") }
            guard page.isTruncated, let last = page.items.last else { return keys }
            after = last.key
        }
    }
}
