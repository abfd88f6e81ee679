import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport

struct HashCacheTests {
    private let place: TemporaryDirectory
    private let cache: HashCache

    init() throws {
        place = try TemporaryDirectory()
        let tree = FileTree("/source")
        cache = try HashCache(tree.makeInput(), tree.options(), home: place.path)
    }

    private func path(_ name: String) throws -> ImportPath {
        try .cleaning(Array("source/\(name)".utf8))
    }

    private func cid(_ name: String) throws -> CID {
        try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, Array(name.utf8))
    }

    private func save(_ names: [String]) throws {
        let writer = HashCacheWriter(cache)
        for name in names {
            writer.expect(try path(name), nil)
            writer.entryDone(
                ImportedEntry(
                    path: [], cid: try cid(name), cumulativeByteCount: 1, fileByteCount: 1,
                    kind: .file))
        }
        writer.commit(root: try cid("root")) { Issue.record("\($0)") }
    }

    @Test func lookupsFollowTheWalkPastAddedAndRemovedFiles() throws {
        let names = ["a/z", "a-b", "a.c"] + (1000..<2500).map { "d/\($0)" }
        try save(names)
        var reader = HashCacheReader(cache)
        for name in ["a/new", "a/z", "a.c", "b", "d/1001", "d/2499", "e"] {
            let record = reader.record(for: try path(name))
            let expected = try names.contains(name) ? cid(name) : nil
            #expect(record?.file.cid == expected)
            #expect(record?.matches(nil) != true)
        }
        #expect(try reader.root == cid("root"))
    }

    @Test func onlyTheSameDatasetBorrowsTheCacheOfAnotherPath() throws {
        func cache(_ path: String, dataset: String) throws -> HashCache {
            let tree = FileTree(path)
            return try HashCache(
                tree.makeInput(), tree.options(), home: place.path, dataset: dataset)
        }
        let root = try cid("root")
        HashCacheWriter(try cache("/monday", dataset: "a")).commit(root: root) {
            Issue.record("\($0)")
        }
        #expect(HashCacheReader(try cache("/tuesday", dataset: "a")).root == root)
        #expect(HashCacheReader(try cache("/tuesday", dataset: "b")).root == nil)
    }

    @Test func noFlippedByteYieldsAWrongRecord() throws {
        try save(["a"])
        let file = try FileDescriptor(cache.path, for: .update)
        for (offset, byte) in try FileSystem.loadFile(cache.path).enumerated() {
            try file.writeAll([byte ^ 1], at: offset)
            var reader = HashCacheReader(cache)
            let found = reader.record(for: try path("a"))?.file
            let saved = HashedFile(cid: try cid("a"), cumulativeByteCount: 1, fileByteCount: 1)
            #expect(found == (reader.root == nil ? nil : saved))
            try file.writeAll([byte], at: offset)
        }
    }

    @Test func aFileWrittenWithinTheTimestampGranularityIsNotTrusted() throws {
        try place.write("f", "x")
        let status = try #require(try FileSystem.loadStatus(place.path + "/f"))
        let written = Double(status.changedSeconds) + Double(status.changedNanoseconds) / 1e9
        let trusted = [-60, 0, 0.02, 4].map { FileStamp(status, nowSeconds: written + $0) != nil }
        #expect(trusted == [false, false, false, true])
    }
}
