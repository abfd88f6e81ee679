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

    private func restore(_ root: CID, onUnreadable: ((UnreadablePath) -> Void)? = nil) async throws
    {
        store.requests = []
        let restorer = TreeRestorer(store, resumes: true, onUnreadable: onUnreadable)
        try await restorer.restoreEntries(root, store.block(root), into: Directory(target.path))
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
        let partial = try #require(target.names.first { $0.hasSuffix(".partial/d/large") })
        try target.write(partial, "<first-><second><THIRD->")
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

    @Test func aLostHAMTBranchOmitsOnlyItsEntries() async throws {
        for number in 0..<40 { try source.write("entry\(number)", "x") }
        let root = try await store.add(FileTree(source, "max-directory-links=4&max-hamt-fanout=8"))
        let top = try TreeRestorer.node(root, store.block(root))
        let branch = try #require(top.links.first { top.entryName(of: $0) == nil })
        store.blocks[branch.cid] = nil
        var listed: [UnreadablePath] = []
        try await restore(root) { listed.append($0) }
        #expect(listed == [UnreadablePath([], .damaged)])
        #expect((25..<source.names.count).contains(target.names.count))
    }
}
