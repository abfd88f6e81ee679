import Foundation
import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct ResumedDownloadTests {
    private let source: TemporaryDirectory
    private let target: TemporaryDirectory
    private let store = MemoryBlocks()

    init() throws {
        source = try TemporaryDirectory()
        target = try TemporaryDirectory()
        try source.write("a", "<single>")
        try source.write("d/large", "<first-><second><third-><fourth>")
        try source.write("z", "<last-->")
    }

    private func restore(_ root: CID, onOmitted: ((OmittedPath) -> Void)? = nil) async throws {
        store.requests = []
        var restorer = TestDownload(store, resumes: true, onOmitted: onOmitted)
        // With several streams, a failure cancels entries that come before it.
        restorer.settings.streamCount = 1
        try await restorer.restoreEntries(root, into: target.path)
    }

    @Test(arguments: [
        "", "raw-leaves=false&max-file-links=2", "raw-leaves=false&layout=trickle",
        "preserve-mode=true&preserve-mtime=true",
    ])
    func onlyMissingAndCorruptLeavesAreDownloaded(query: String) async throws {
        let root = try await store.add(FileTree(source, "chunker=size-8&" + query))
        let all = store.blocks
        for cid in store.cids(containing: "fourth") { store.blocks[cid] = nil }
        await #expect(throws: VerificationError.self) { try await restore(root) }
        let partial = try #require(target.names.first { $0.hasSuffix(".partial/d") })
        try target.write(partial + "/large", "<first-><second><THIRD->")
        store.blocks = all
        try await restore(root)
        #expect(target.names == source.names)
        for name in ["a", "d/large", "z"] { #expect(target.text(name) == source.text(name)) }
        let kept = ["single", "first", "second"].flatMap { store.cids(containing: $0) }
        #expect(kept.count == 3 && Set(kept).isDisjoint(with: store.requests))
    }

    @Test func anExistingFileWithOtherContentIsNotAccepted() async throws {
        let root = try await store.add(FileTree(source, "chunker=size-8"))
        try target.write("a", "<SINGLE>")
        await #expect(throws: NameTaken.self) { try await restore(root) }
        #expect(target.names == ["a"] && target.text("a") == "<SINGLE>")
    }

    @Test func readOnlyDirectoriesKeepTheirModeAndTimeWhenAFileIsAdded() async throws {
        for name in ["/d", ""] {
            try Directory(source.path + name).file
                .apply(EntryMetadata(mode: 0o555, mtime: UnixFSTime(seconds: 1_000_000_000)))
        }
        let root = try await store.add(
            FileTree(source, "chunker=size-8&preserve-mode=true&preserve-mtime=true"))
        defer { for name in ["/d", ""] { chmod(source.path + name, 0o755) } }
        let all = store.blocks
        for cid in store.cids(containing: "fourth") { store.blocks[cid] = nil }
        try await TestDownload(store) { _ in }
            .restore(root, as: target.path + "/out")
        defer { for name in ["/out", "/out/d"] { chmod(target.path + name, 0o755) } }
        #expect(target.text("out/d/large") == nil)
        // A run that was killed leaves a directory open to its owner.
        chmod(target.path + "/out/d", 0o755)
        store.blocks = all
        try await TestDownload(store, resumes: true)
            .restoreEntries(root, into: target.path + "/out")
        #expect(target.text("out/d/large") == source.text("d/large"))
        for name in ["/out", "/out/d"] {
            let status = try #require(try FileSystem.loadStatus(target.path + name))
            #expect(status.permissions == 0o555 && status.modifiedSeconds == 1_000_000_000)
        }
    }

    @Test func aDestinationThatAKilledRunHasOpenedBecomesReadOnlyAgain() async throws {
        let root = try await store.add(FileTree(source, "mode=0555"))
        chmod(target.path, 0o555)
        _ = try ResumedDirectories(root: Directory(target.path), stored: EntryMetadata(mode: 0o555))
        try await restore(root)
        defer { for name in ["", "/d"] { chmod(target.path + name, 0o755) } }
        #expect(try FileSystem.loadStatus(target.path)?.permissions == 0o555)
    }

    @Test func aWritableDestinationDoesNotBecomeReadOnly() async throws {
        let root = try await store.add(FileTree(source, "mode=0555"))
        chmod(target.path, 0o755)
        try await restore(root)
        defer { chmod(target.path + "/d", 0o755) }
        #expect(try FileSystem.loadStatus(target.path)?.permissions == 0o755)
    }

    @Test func partialFilesBelowALostHAMTBranchAreNotPublished() async throws {
        for number in 0..<40 { try source.write("entry\(number)", "complete") }
        let root = try await store.add(FileTree(source, "max-directory-links=4&max-hamt-fanout=8"))
        let partial = try PartialName(of: "\(root)", as: nil).resumable
        for number in 0..<40 {
            try target.write(String(decoding: partial, as: UTF8.self) + "/entry\(number)", "comp")
        }
        let top = try UnixFSItem(root, store.block(root)).node
        store.blocks[try #require(top.links.first { top.entryName(of: $0) == nil }).cid] = nil
        try await restore(root) { _ in }
        #expect(target.names.count >= 25)
        #expect(target.names.allSatisfy { target.text($0) == source.text($0) })
    }

    @Test(arguments: ["chunker=size-65536", "chunker=size-5000&raw-leaves=false"])
    func zerosBecomeHolesAcrossAResume(query: String) async throws {
        let zeros = String(repeating: "\0", count: 1 << 20)
        try source.write("sparse", zeros + "start" + zeros + "middle" + zeros)
        let root = try await store.add(FileTree(source, query))
        let all = store.blocks
        for cid in store.cids(containing: "middle") { store.blocks[cid] = nil }
        await #expect(throws: VerificationError.self) { try await restore(root) }
        store.blocks = all
        try await restore(root)
        let contents = [source, target].map {
            FileManager.default.contents(atPath: $0.path + "/sparse")
        }
        #expect(contents[0] == contents[1])
        let status = try #require(try FileSystem.loadStatus(target.path + "/sparse"))
        #expect(status.allocatedByteCount < 256 << 10)
    }

    @Test func aRecordLogReturnsWhatItSpilled() throws {
        let records = (0..<100).map { [UInt8](repeating: UInt8($0), count: $0) }
        var (log, found) = (RecordLog(bufferByteCount: 200), [[UInt8]]())
        for record in records { try log.append(record) }
        try log.replay { found.append($0) }
        #expect(found == records)
    }

    @Test func aLostHAMTBranchOmitsOnlyItsEntries() async throws {
        for number in 0..<40 { try source.write("entry\(number)", "x") }
        let root = try await store.add(FileTree(source, "max-directory-links=4&max-hamt-fanout=8"))
        let top = try UnixFSItem(root, store.block(root)).node
        let branch = try #require(top.links.first { top.entryName(of: $0) == nil })
        store.blocks[branch.cid] = nil
        var listed: [OmittedPath] = []
        try await restore(root) { listed.append($0) }
        #expect(listed == [OmittedPath([], .damaged)])
        #expect((25..<source.names.count).contains(target.names.count))
    }
}
