import Foundation
import Importer
import IngestAPI
import Multiformats
import PosixIO
import Synchronization
import Testing

@testable import FileImport
@testable import IngestClient

struct ConcurrentDownloadTests {
    private let source: TemporaryDirectory
    private let target: TemporaryDirectory
    private let store = MemoryBlocks()

    init() throws {
        source = try TemporaryDirectory()
        target = try TemporaryDirectory()
    }

    private func expectEqualTrees() {
        #expect(target.names == source.names)
        #expect(source.names.allSatisfy { target.text($0) == source.text($0) })
    }

    @Test(
        arguments: [
            "", "raw-leaves=false&max-file-links=3", "layout=trickle&max-file-links=3",
            "inline=true",
            "max-directory-links=4&max-hamt-fanout=8&preserve-mtime=true",
        ], [1, 8])
    func unitsOfEveryKindMakeUpTheTree(query: String, streamCount: Int) async throws {
        for number in 0..<12 { try source.write("small/\(number)", "\(number % 5)") }
        try source.write("large", (0..<400).map { "<\($0)>" }.joined())
        try source.write("deep/er/medium", (0..<30).map { "[\($0)]" }.joined())
        let root = try await store.add(FileTree(source, "chunker=size-64&" + query))
        let meter = ProgressMeter()
        var download = TestDownload(store, meter: meter)
        download.sizes = TestDownload.tinySizes
        download.settings.streamCount = streamCount
        try await download.restoreEntries(root, into: target.path)
        expectEqualTrees()
        #expect(meter.byteCount == meter.totalByteCount)
    }

    @Test(arguments: ["", "inline=true&inline-limit=4", "raw-leaves=false&chunker=size-3"])
    func aDirectoryOfSmallFilesTakesOneArchive(query: String) async throws {
        for number in 0..<40 { try source.write("\(number)", "\(number % 30 * 1234)") }
        let root = try await store.add(FileTree(source, query))
        var download = TestDownload(store)
        download.sizes.batch = 200
        try await download.restoreEntries(root, into: target.path)
        expectEqualTrees()
        #expect(store.requestCount == 2)
    }

    /// It would hang if the ranges were requested one after the other.
    @Test func theRangesOfOneFileAreRequestedTogether() async throws {
        final class Gate: BlockSupply {
            let store: MemoryBlocks
            let waiting = Mutex<[CheckedContinuation<Void, Never>]?>([])

            init(_ store: MemoryBlocks) { self.store = store }
            func block(_ cid: CID) throws -> [UInt8] { try store.block(cid) }
            func prefix(of cid: CID) -> [UInt8]? { nil }
            func parts(_ items: [BlockList.Item]) -> [BlockList.Part?] { store.parts(items) }

            func openArchive(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) async throws -> (
                any SectionStream
            )? {
                await withCheckedContinuation { turn in
                    waiting.withLock { all in
                        all?.append(turn)
                        guard all?.count ?? 4 == 4 else { return }
                        for one in all.take() ?? [turn] { one.resume() }
                    }
                }
                return try store.openArchive(cid, extent, byteCount: byteCount)
            }
        }
        try source.write("large", (0..<400).map { "<\($0)>" }.joined())
        let root = try await store.add(FileTree(source, "chunker=size-64"))
        var download = TestDownload(Gate(store))
        download.sizes = TestDownload.tinySizes
        try await download.restoreEntries(root, into: target.path)
        expectEqualTrees()
    }

    @Test(arguments: [8, 40_000])
    func aCorruptBlockInAnArchiveIsNeverWritten(byteCount: Int) async throws {
        for name in ["a", "b", "c"] {
            try source.write(name, String(repeating: "<\(name)=>", count: byteCount / 4))
        }
        let root = try await store.add(FileTree(source, ""))
        store.blocks[try #require(store.cids(containing: "<b=>").first)]?[0] ^= 1
        await #expect(throws: VerificationError.self) {
            try await TestDownload(store).restoreEntries(root, into: target.path)
        }
        #expect(target.names.isEmpty)
        var omitted: [OmittedPath] = []
        try await TestDownload(store) { omitted.append($0) }.restoreEntries(root, into: target.path)
        #expect(
            target.names == ["a", "c"] && omitted == [OmittedPath([Array("b".utf8)], .damaged)])
    }

    @Test func mergedFilesGetTheGroupOfASetgidDirectory() async throws {
        var groups = [gid_t](repeating: 0, count: 256)
        let own = groups.prefix(Int(max(0, getgroups(256, &groups))))
        // Without a second group, the inherited setgid bit still shows where a directory was made.
        let group = geteuid() == 0 ? 4321 : own.first { $0 != getegid() } ?? getegid()
        try source.write("team/new/file", "1")
        try target.write("team/old", "2")
        try #require(chown(target.path + "/team", geteuid(), group) == 0)
        try #require(chmod(target.path + "/team", 0o2775) == 0)
        let root = try await store.add(FileTree(source, "preserve-mode=true"))
        try await TestDownload(store).restoreEntries(root, into: target.path)
        var status = stat()
        #expect(stat(target.path + "/team/new/file", &status) == 0 && status.st_gid == group)
        #expect(stat(target.path + "/team/new", &status) == 0 && status.st_mode & S_ISGID != 0)
    }

    @Test(arguments: ["", "raw-leaves=false", "chunker=size-1000", "preserve-mtime=true"])
    func aListingHasTheFilesOwnSizes(query: String) async throws {
        try source.write("d/large", String(repeating: "x", count: 5000))
        try source.write("d.txt", "abc")
        try source.write("empty", "")
        symlink("d/large", source.path + "/link")
        var lines: [String] = []
        try await TestDownload(store).open(store.add(FileTree(source, query))).listTree(name: []) {
            lines.append("\($0.kind) \($0.byteCount) \(RawPath(names: $0.path))")
        }
        #expect(
            lines == [
                "directory 0 d", "file 5000 d/large", "file 3 d.txt", "file 0 empty",
                "symlink 7 link",
            ])
    }
}
