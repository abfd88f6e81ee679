import Foundation
import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient

struct CopyUpdateTests {
    private static let layouts = [
        "chunker=size-8", "chunker=size-8&raw-leaves=false&max-file-links=2",
        "chunker=size-8&raw-leaves=false&layout=trickle",
    ]
    private static let deleting = UpdateSettings(deletes: true)

    private let source: TemporaryDirectory
    private let copy: TemporaryDirectory
    private let store = MemoryBlocks()

    init() throws {
        source = try TemporaryDirectory()
        copy = try TemporaryDirectory()
        for place in [source, copy] {
            try place.write("a", "<single>")
            try place.write("d/large", "<first-><second><third-><fourth>")
        }
    }

    private func wasRead(_ text: String) -> Bool {
        store.cids(containing: text).contains(where: store.requests.contains)
    }

    @Test func aFileThatShrinksDuringItsComparisonDiffers() async throws {
        let (place, blocks) = (try TemporaryDirectory(), MemoryBlocks())
        try place.write("f", "content")
        let path = place.path + "/f"
        let download = try await TestDownload(blocks).open(blocks.add(FileTree(path)))
        let local = try LocalCopy(.init(path, for: .read), download.streams)
        #expect(try await local.hasContent(of: download.item))
        try #require(truncate(path, 3) == 0)
        #expect(try await !local.hasContent(of: download.item))
    }

    @Test(arguments: layouts)
    func aComparisonDownloadsNoFileData(layout: String) async throws {
        try source.write("gone/file", "<absent>")
        let root = try await store.add(FileTree(source, layout))
        try copy.write("a", "<SINGLE>")
        try copy.write("d/large", "<first-><SECOND><third-><fourth>")
        try copy.write("new/file", "")
        try copy.write(".git/config", "")
        #expect(
            try await TestDownload(store).differences(root, copy.path) == [
                "content a", "content d/large", "missing gone/", "missing gone/file", "extra new/",
                "extra new/file",
            ])
        #expect(!["single", "first", "second", "absent"].contains(where: wasRead))
    }

    @Test(arguments: layouts)
    func onlyTheBlocksThatDifferAreDownloaded(layout: String) async throws {
        try source.write("d/large", "<first-><change><third-><fourth><append>")
        let root = try await store.add(FileTree(source, layout))
        try await TestDownload(store).update(root, copy.path)
        #expect(copy.names == source.names && copy.text("d/large") == source.text("d/large"))
        #expect(
            ["single", "first", "change", "third", "fourth", "append"].filter(wasRead) == [
                "change", "append",
            ])
    }

    @Test func deletionSparesWhatItMust() async throws {
        let root = try await store.add(FileTree(source, ""))
        let partial = "x.\(String(repeating: "0", count: 20)).partial"
        let spared = [".git/config", "d/keep.log", "old/.env", partial + "/file"]
        for name in spared + ["old/file", "older/file"] { try copy.write(name, "mine") }
        let download = TestDownload(
            store, selection: EntrySelection(excluded: IgnoreRules(lines: [Array("*.log".utf8)])))
        #expect(
            try await download.differences(root, copy.path, planning: Self.deleting)
                == ["extra old/file", "extra older/", "extra older/file"])
        #expect(try await download.update(root, copy.path) == 0)
        #expect(try await download.update(root, copy.path, Self.deleting) == 3)
        #expect(spared.allSatisfy { copy.text($0) == "mine" })
        try await download.update(
            root, copy.path, UpdateSettings(deletes: true, includesHidden: true))
        #expect(copy.names == ["a", "d", "d/keep.log", "d/large", partial, partial + "/file"])
    }

    @Test func deletionTakesOnlyTheDotfilesThatWereSaved() async throws {
        let (home, parent) = (try TemporaryDirectory(), try TemporaryDirectory())
        var download = TestDownload(store)
        download.settings.dotfilesHome = home.path
        let plain = try await store.add(FileTree(source, ""))
        for name in [".env", ".edited", "snow/.zarray", ".saved/d/f", ".git/HEAD"] {
            try source.write(name, "stored")
        }
        try #require(symlink("a", source.path + "/.link") == 0)
        let path = parent.path + "/copy"
        try await download.restore(try await store.add(FileTree(source, "")), as: path)
        for name in [".edited", ".own", ".git/index"] { try parent.write("copy/" + name, "mine") }

        // An update that deletes nothing must not forget them.
        try await download.update(plain, path)
        #expect(try await download.differences(plain, path, planning: Self.deleting).count == 7)
        #expect(try await download.update(plain, path, Self.deleting) == 7)
        let kept = [".edited", ".git", ".git/HEAD", ".git/index", ".own", "a", "d", "d/large"]
        #expect(parent.names == ["copy"] + kept.map { "copy/" + $0 })
        withExtendedLifetime(home) {}
    }

    @Test func aComparisonDoesNotAdoptADotfile() async throws {
        let home = try TemporaryDirectory()
        var download = TestDownload(store)
        download.settings.dotfilesHome = home.path
        let plain = try await store.add(FileTree(source, ""))
        for place in [source, copy] { try place.write(".env", "equal") }
        let hidden = try await store.add(FileTree(source, ""))
        _ = try await download.differences(hidden, copy.path, planning: Self.deleting)
        #expect(try await download.update(plain, copy.path, Self.deleting) == 0)
        try await download.update(hidden, copy.path)
        #expect(try await download.update(plain, copy.path, Self.deleting) == 1)
        withExtendedLifetime(home) {}
    }

    @Test func nothingIsDeletedAfterAFailure() async throws {
        try source.write("b", "<lost>")
        let root = try await store.add(FileTree(source, ""))
        for cid in store.cids(containing: "<lost>") { store.blocks[cid] = nil }
        try copy.write("extra", "mine")
        await #expect(throws: VerificationError.self) {
            try await TestDownload(store).update(root, copy.path, Self.deleting)
        }
        #expect(
            try await TestDownload(store) { _ in }.update(root, copy.path, Self.deleting) == nil)
        #expect(copy.names == ["a", "d", "d/large", "extra"])
    }

    @Test func aDirectoryWithEntriesIsReplacedOnlyIfAllOfItMayBeDeleted() async throws {
        try source.write("b", "file")
        let root = try await store.add(FileTree(source, ""))
        for name in ["b/.hidden", "b/plain"] { try copy.write(name, "mine") }
        for update in [UpdateSettings(), Self.deleting] {
            await #expect(throws: DirectoryInTheWay.self) {
                try await TestDownload(store).differences(root, copy.path, planning: update)
            }
            await #expect(throws: DirectoryInTheWay.self) {
                try await TestDownload(store).update(root, copy.path, update)
            }
            #expect(copy.text("b/plain") == "mine")
        }
        try await TestDownload(store).update(
            root, copy.path, UpdateSettings(deletes: true, includesHidden: true))
        #expect(copy.names == source.names && copy.text("b") == "file")
    }

    @Test func anotherNameOfAFileKeepsItsAttributes() async throws {
        let root = try await store.add(FileTree(source, "mode=0700"))
        chmod(copy.path + "/a", 0o644)
        link(copy.path + "/a", copy.path + "/snapshot")
        try await TestDownload(store).update(root, copy.path)
        #expect(try FileSystem.loadStatus(copy.path + "/a")?.permissions == 0o700)
        #expect(try FileSystem.loadStatus(copy.path + "/snapshot")?.permissions == 0o644)
    }

    @Test func recordsSaveReadsAndNeverHideAChange() async throws {
        let (home, parent) = (try TemporaryDirectory(), try TemporaryDirectory())
        let path = parent.path + "/copy"
        var download = TestDownload(store)
        download.settings.recordsHome = home.path
        let root = try await store.add(FileTree(source, "chunker=size-8&preserve-mtime=true"))
        try await download.restore(root, as: path)
        store.requests = []
        #expect(try await download.differences(root, path).isEmpty)
        // Reading `d/large` would need its first block.
        #expect(store.requests == [root])

        let before = try #require(try FileSystem.loadStatus(path + "/a"))
        let file = try FileDescriptor(path + "/a", for: .update)
        try file.writeAll(Array("<SINGLE>".utf8), at: 0)
        let time = UnixFSTime(
            seconds: before.modifiedSeconds, nanoseconds: before.modifiedNanoseconds)
        try file.apply(EntryMetadata(mtime: time))
        while try FileStamp(file.loadStatus()) == nil {
            try await Task.sleep(for: .milliseconds(20))
        }
        #expect(try await download.differences(root, path) == ["content a"])

        for name in home.names where name.contains("/") {
            let records = try FileDescriptor(home.path + "/" + name, for: .update)
            for offset in stride(from: 40, to: try records.loadByteCount(), by: 23) {
                try records.writeAll([0xAA], at: offset)
            }
        }
        #expect(try await download.differences(root, path) == ["content a"])
    }
}
