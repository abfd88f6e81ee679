import DatasetEditing
import Importer
import Multiformats
import Spill
import Testing

struct RunTests {
    private let store = BlockStore()

    @Test(arguments: [1, 200, 16 << 10])
    func changesAreReadBackFromAnyPosition(nodeByteCount: Int) async throws {
        let metadata = EntryMetadata(mode: 0o755, mtime: UnixFSTime(seconds: -1, nanoseconds: 2))
        let actions: [PathChange.Action] = [
            .put(try store.file("x")), .put(try store.importing(["": .symlink("t")])), .remove,
            .directory(nil), .directory(metadata), .removeIfEmpty, .prune,
        ]
        let changes = (100..<140).map { number in
            var change = PathChange(
                path("d/\(number)"), actions[number % actions.count], time: Int64(number),
                attributes: ["etag": "\(number)"])
            change.replaces = number % 2 == 0
            return change
        }
        let run = try await store.run(changes, nodeByteCount: nodeByteCount)
        var cursor = store.reader.cursor(inRun: run)
        for index in changes.indices {
            cursor.seek(to: changes[index].path)
            #expect(try await cursor.all() == Array(changes[index...]))
        }
    }

    @Test(arguments: [true, false])
    func filesAreLinkedOnlyOnRequest(linksFiles: Bool) async throws {
        let file = try store.file("xyz")
        let changes = [change("a", .put(file))]
        let summary = try await RunWriter.write(
            ChangeBatch(changes).source, linksFiles: linksFiles, emit: store.store)
        let block = try store.block(summary.root)
        let link = CBOR.cid(file.cid).encoded
        #expect(block.indices.contains { block[$0...].starts(with: link) } == linksFiles)
        #expect(try await store.reader.cursor(inRun: summary.root).all() == changes)
        #expect(summary.changeCount == 1 && summary.fileByteCount == 3)
    }

    @Test func aRemovalHidesOnlyOlderChangesBelowIt() async throws {
        let put = PathChange.Action.put(try store.file("x"))
        let runs = try await [
            store.run([change("a/old", put), change("a.txt", put)]),
            store.run([change("a", .remove), change("a/same", put)]),
            store.run([change("a/new", put)]),
        ]
        let merged = try await store.reader.changes(inRuns: runs).all()
        #expect(merged.map(\.path.description) == ["a", "a/new", "a/same", "a.txt"])
        #expect(merged[0].action == .remove)
    }

    @Test func changesThatARunCannotHoldAreRefused() async throws {
        var large = change("a", .remove)
        large.attributes = ["k": String(repeating: "v", count: PathChange.attributeByteLimit)]
        let cases = [
            ([change("b", .remove), change("a", .remove)], "out of order"),
            ([change("a", .put(try store.importing([:])))], "cannot link to the directory"),
            ([large], "the limit is 32768"),
        ]
        for (changes, expected) in cases {
            let message = try await refusal {
                var writer = RunWriter()
                for change in changes { try await writer.append(change, emit: store.store) }
            }
            #expect(message?.contains(expected) == true)
        }
    }

    @Test func checksReadNoBlockTwiceWhenTheDecodedRunExceedsTheCache() async throws {
        let put = PathChange.Action.put(try store.file("x"))
        let run = try await store.run(
            (0..<4000).map { change("d\($0 % 40)/f\($0)", put) }, nodeByteCount: 4 << 10)
        let cache = TreeCache(scratch: MemoryScratch(), byteLimit: 1 << 20)
        let view = DraftView(root: nil, runs: [run], reader: TreeReader(store, cache: cache))
        let additions = ChangeBatch((0..<400).map { change("d\($0 % 40)/f\($0)x", put) })
        #expect(try await store.readCount { try await view.check(additions.source) } > 40)
        #expect(try await store.readCount { try await view.check(additions.source) } == 0)
    }

    @Test func aBranchThatMisdescribesItsChildIsCorrupt() async throws {
        let leaf = try await store.run([change("a", .remove)])
        let child = CBOR.array([.bytes(Array("b".utf8)), .cid(leaf)])
        let block = CBOR.map([CBOR.Entry("children", .array([child]))]).encoded
        let root = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, block)
        store.store(root, block)
        let message = try await refusal { _ = try await store.reader.cursor(inRun: root).all() }
        #expect(message == EditError.corruptRun(leaf).description)
    }
}
