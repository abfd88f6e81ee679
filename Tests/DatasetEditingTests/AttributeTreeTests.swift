import DatasetEditing
import Importer
import Multiformats
import SeededRandom
import Testing

struct AttributeTreeTests {
    private let store = BlockStore()

    private func row(_ key: String, _ value: String = "v") throws -> PathChange {
        try PathChange(path(key), .put(store.file("x")), time: 5, attributes: ["k": value])
    }

    private func write(_ changes: any ChangeSource, to root: CID? = nil) async throws
        -> AttributeTreeWriter.Summary
    {
        try await AttributeTreeWriter.apply(
            changes, to: root, reader: store.reader, sharingNodes: true, emit: store.store)
    }

    private func tree(_ root: CID? = nil, hasAttributes: Bool = false) -> AttributeTree {
        var tree = AttributeTree(date: 100, latestTime: 1000, reader: store.reader)
        (tree.since, tree.root, tree.hasAttributes) = (10, root, hasAttributes)
        return tree
    }

    @Test(arguments: 0..<3 as Range<UInt64>)
    func changesGiveTheRootOfATreeThatIsWrittenWhole(seed: UInt64) async throws {
        var (random, model, root) = (SeededGenerator(seed: seed), ChangeBatch(), CID?.none)
        let template = try row("template")
        for round in 0..<12 {
            var changes = ChangeBatch()
            for _ in 0..<(round == 0 ? 1500 : Int.random(in: 1...20, using: &random)) {
                let folder = "d\(Int.random(in: 0..<20, using: &random))"
                let key = "\(folder)/f\(Int.random(in: 0..<100, using: &random))"
                var written = template
                (written.path, written.attributes) = (path(key), ["k": "\(round)"])
                let kind = round == 0 ? 0 : Int.random(in: 0..<30, using: &random)
                changes.append(kind < 20 ? written : change(kind < 29 ? key : folder, .remove))
            }
            for change in changes.changes { model.append(change) }
            let base = root
            root = try await write(changes.source, to: base).root
            #expect(try await write(model.source).root == root)
            let difference = RowDifference(of: root, from: base, reader: store.reader)
            #expect(try await write(difference, to: base).root == root)
        }
    }

    @Test func oneChangeCostsAFewNodes() async throws {
        let template = try row("template")
        let rows = (0..<10_000).map { number in
            var row = template
            row.path = path("f\(100_000 + number)")
            return row
        }
        let base = try await write(ChangeBatch(rows).source)
        var changed = base
        let readCount = try await store.readCount {
            changed = try await write(ChangeBatch([row("f104000", "new")]).source, to: base.root)
            let difference = RowDifference(of: changed.root, from: base.root, reader: store.reader)
            #expect(try await difference.all().map(\.path) == [path("f104000")])
        }
        #expect(base.writtenCount > 100 && changed.sharesNodes)
        #expect(changed.writtenCount <= 10 && readCount <= 30)
    }

    @Test func aPathHasTheTimeOfItsNearestRow() async throws {
        let marker = PathChange(path("d/e"), .directory(nil), time: 30, attributes: ["k": "m"])
        let rows = [
            PathChange(replacing: path("d"), at: 20), marker, try row("d/e/f"),
            PathChange(replacing: path("future"), at: 2000),
        ]
        let tree = tree(try await write(ChangeBatch(rows).source).root)
        let (file, other) = (try store.file("x").cid, try store.file("y").cid)
        for (key, content, expected) in [
            ("a", file, PathRecord(time: 10)), ("d/e/g", file, PathRecord(time: 20)),
            ("d/e", nil, PathRecord(time: 30, attributes: ["k": "m"])),
            ("d/e/f", file, PathRecord(time: 5, attributes: ["k": "v"])),
            ("d/e/f", other, PathRecord(time: 100)), ("future", file, PathRecord(time: 100)),
        ] as [(String, CID?, PathRecord)] {
            #expect(try await tree.record(at: path(key), file: content) == expected, "\(key)")
        }
    }

    @Test func onlyTimesThatEraseNothingStayRecent() async throws {
        let tree = tree(try await write(ChangeBatch([row("d/a")]).source).root, hasAttributes: true)
        func isRecent(_ change: PathChange, limit: Int = 100) async throws -> Bool {
            let update = try await tree.update(
                with: ChangeBatch([change]).source, at: 50, recentByteLimit: limit)
            if case .recent = update { return true } else { return false }
        }
        let dated = { PathChange(replacing: path($0), at: PathChange.versionDate) }
        #expect(try await isRecent(dated("d/b")))
        #expect(try await isRecent(change("other", .remove)))
        #expect(try await !isRecent(dated("d/b"), limit: 2))
        #expect(try await !isRecent(dated("d")))
        #expect(try await !isRecent(change("d/a", .remove)))
        #expect(try await !isRecent(row("other")))
    }

    private func changedPaths(
        from old: Tree, to new: Tree, _ options: ImportOptions = .with(),
        keepsDirectories: Bool = false
    ) async throws -> [String]? {
        let paths = try await ChangedPaths(
            of: store.importing(new, options).cid, in: store.reader,
            since: store.importing(old, options).cid, in: store.reader,
            keepsDirectories: keepsDirectories)
        return try await paths?.all().map { ($0.action == .remove ? "-" : "+") + "\($0.path)" }
    }

    @Test(arguments: [ImportOptions.with(), .smallHAMTs, .with(.unixfsV0_2015)])
    func theDifferencesOfTwoVersionsAreTheirOutermostChangedPaths(options: ImportOptions)
        async throws
    {
        let old = Tree(fileCount: 60, prefix: "many/").merging(
            ["all/a": .file("1"), "gone/a": .file("1"), "kind": .file("1")]) { $1 }
        var new = old.merging(
            [
                "all/a": .file("2"), "many/7": .file("2"), "many/new": .file("2"),
                "new/a/b": .file("2"),
            ]
        ) { $1 }
        (new["gone/a"], new["many/9"], new["kind"], new["kind/a"]) = (nil, nil, nil, .file("1"))
        let others = ["-gone", "+kind", "+many/7", "-many/9", "+many/new", "+new"]
        #expect(try await changedPaths(from: old, to: new, options) == ["+all"] + others)
        #expect(
            try await changedPaths(from: old, to: new, options, keepsDirectories: true)
                == ["+all/a"] + others)
        #expect(try await changedPaths(from: old, to: old, options) == [])
        #expect(try await changedPaths(from: old, to: ["other": .file("1")], options) == nil)
    }
}
