import DatasetEditing
import Importer
import Multiformats
import Testing

struct TreeEditorTests {
    private let store = BlockStore()
    private let tree: Tree = ["dir/a": .file("1"), "dir/b": .file("22"), "top": .file("333")]

    @Test func conflictsAndMissingPathsAreRefused() async throws {
        let (root, file) = (try store.importing(tree).cid, try store.file("x"))
        let cases = [
            (change("dir/c", .remove), "“dir/c” does not exist"),
            (change("top/c", .remove), "“top/c” does not exist"),
            (change("dir", .put(file)), "“dir” is a directory, but this change needs a file"),
            (change("top/c", .put(file)), "“top” is a file, but this change needs a directory"),
            (change("top", .directory(nil)), "“top” is a file, but this change needs a directory"),
            (change("", .put(file)), "the root is a directory"),
        ]
        for (change, message) in cases {
            let direct = try await refusal { _ = try await store.apply([change], to: root) }
            #expect(direct?.hasPrefix(message) == true)
            var view = DraftView(root: root, runs: [], reader: store.reader)
            #expect(try await refusal { try await view.stage([change]) } == direct)
        }
    }

    @Test(arguments: ["..", ".", "", "a/b", "a\0"])
    func invalidNamesAreRefused(name: String) async throws {
        let message = try await refusal { _ = try EditPath(components: [Array(name.utf8)]) }
        #expect(message?.contains("is not valid in a path") == true)
    }

    @Test func pathsHaveTheLimitsOfAnImport() async throws {
        let name = String(repeating: "n", count: ImportPath.maximumNameByteCount + 1)
        let message = try await refusal { _ = try EditPath(parsing: name) }
        #expect(message?.contains("the limit is 4096") == true)
    }

    @Test func theLinkLimitOfOptionsWithoutHAMTsApplies() async throws {
        let options = ImportOptions.with { ($0.hamtThreshold, $0.maxDirectoryLinks) = (0, 2) }
        let (root, file) = (try store.importing(tree, options).cid, try store.file("x"))
        let message = try await refusal {
            _ = try await store.apply([change("dir/c", .put(file))], to: root, options)
        }
        #expect(message?.hasPrefix("directory “dir” has 3 entries") == true)
    }

    @Test func aDraftWinsOverATreeThatChanged() async throws {
        let file = try store.file("x")
        let changes = [
            change("dir", .put(file)), change("gone/c", .remove), change("top/c", .put(file)),
        ]
        let result = try await store.apply(
            changes, to: store.importing(tree).cid, conflicts: .overwrite)
        #expect(try result.root == store.importing(["dir": .file("x"), "top/c": .file("x")]))
        #expect([result.addedCount, result.removedCount, result.fileByteCountDelta] == [2, 3, -4])
    }

    @Test func filesAreCountedAsAddedReplacedOrRemoved() async throws {
        let changes = try [
            change("dir/a", .put(store.file("1"))), change("dir/b", .put(store.file("new"))),
            change("dir/c", .put(store.file("x"))), change("top", .remove),
        ]
        let result = try await store.apply(changes, to: store.importing(tree).cid)
        #expect([result.addedCount, result.replacedCount, result.removedCount] == [1, 1, 1])
    }

    @Test func anEditWithoutEffectEmitsNothing() async throws {
        let root = try store.importing(tree)
        let changes = [change("dir", .directory(nil)), change("dir/a", .put(try store.file("1")))]
        var emittedCount = 0
        let result = try await TreeEditor(
            reader: store.reader, options: .with(), conflicts: .refuse
        )
        .apply(ChangeBatch(changes).source, to: root.cid) { _, _ in emittedCount += 1 }
        #expect(result.root == root && !result.isChanged && emittedCount == 0)
    }

    @Test func aDirectoryCanMoveIntoItsParent() async throws {
        let root = try store.importing(["a/b/b/x": .file("1"), "a/b/y": .file("2")]).cid
        let result = try await store.move("a/b", to: "a", in: root)
        #expect(try result.root == store.importing(["a/b/x": .file("1"), "a/y": .file("2")]))
    }

    @Test func aMoveAndAPutWithTotalsDoNotWalkTheSubtree() async throws {
        let root = try store.importing(Tree(fileCount: 200, prefix: "big/"), .smallHAMTs).cid
        var big = try #require(await store.reader.entry(at: path("big"), in: root))
        (big.fileCount, big.fileByteCount) = (200, 200)
        let count = try await store.readCount {
            #expect(try await store.move("big", to: "b", in: root, .smallHAMTs).fileCountDelta == 0)
            let copy = try await store.apply([change("b", .put(big))], to: root, .smallHAMTs)
            #expect(copy.fileCountDelta == 200)
        }
        #expect(count <= 10)
    }

    @Test(arguments: [true, false])
    func oneChangeReadsAFewShardsOfALargeHAMT(removes: Bool) async throws {
        let options = ImportOptions.with { ($0.hamtThreshold, $0.hamtFanout) = (1000, 8) }
        let root = try store.importing(Tree(fileCount: 1000), options).cid
        let edit = change("file-7", removes ? .remove : .put(try store.file("y")))
        let count = try await store.readCount {
            _ = try await store.apply([edit], to: root, options)
        }
        // The directory has several hundred shards.
        #expect(count <= (removes ? 12 : 7))
    }

    @Test func changesThatExceedTheMemoryOfTheSortersAreApplied() async throws {
        let names = (1000..<2100).map { "\($0)" + String(repeating: "n", count: 4000) }
        let tree = Tree(uniqueKeysWithValues: names.map { ($0, .file("x")) })
        let file = try store.file("x")
        let result = try await store.apply(names.map { change($0, .put(file)) }, to: nil)
        #expect(try result.root == BlockStore().importing(tree))
    }

    @Test func aDAGThatRepeatsItsDirectoriesIsCountedQuickly() async throws {
        var entry = try store.importing(["f": .file("x")])
        for _ in 0..<40 {
            entry = try await store.apply(
                [change("a", .put(entry)), change("b", .put(entry))], to: nil
            ).root
        }
        #expect(try await store.reader.totals(of: entry).fileCount == 1 << 40)
    }

    @Test func sizesThatWouldOverflowAreRefused() async throws {
        var huge = try store.file("x")
        huge.cumulativeByteCount = .max
        let message = try await refusal {
            _ = try await store.apply([change("a", .put(huge))], to: nil)
        }
        #expect(message?.contains("2^62 bytes") == true)
    }

    @Test func optionsAreInferredFromARoot() async throws {
        let large: Tree = ["a": .file(String(repeating: "x", count: 300_000)), "b": .file("x")]
        let dated: Tree = ["a": .directory(EntryMetadata(mtime: UnixFSTime(seconds: 5)))]
        let cases: [(Tree, ImportOptions)] = [
            (tree, .with(.unixfsV0_2015)), (large, .with(.unixfsV1_2025)),
            (tree, .with { $0.hash = "sha2-512" }), (dated, .with { $0.preserveMtime = true }),
        ]
        for (tree, options) in cases {
            let root = try store.importing(tree, options).cid
            #expect(try await store.reader.inferOptions(root: root) == options)
        }
    }

    @Test func noOptionsAreInferredForARootThatContradictsTheProfiles() async throws {
        let others: [ImportOptions] = [
            .with { $0.rawLeaves = false }, .with { $0.inline = true },
            .with { $0.layout = "trickle" },
            .with { ($0.maxDirectoryLinks, $0.hamtFanout) = (1, 8) },
        ]
        for options in others {
            let root = try store.importing(tree, options).cid
            #expect(try await store.reader.inferOptions(root: root) == nil)
        }
    }
}
