import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct VersionPlanTests {
    private func read(_ body: RecipeBody, from offset: Int) async throws -> [UInt8] {
        body.begin(at: UInt64(offset))
        var bytes: [UInt8] = []
        while let piece = try await body.next() { bytes += piece.withBytes { Array($0) } }
        return bytes
    }

    @Test(arguments: [
        "chunker=size-100", "chunker=size-100&raw-leaves=false&max-file-links=3",
        "chunker=size-100&layout=trickle&cid-version=0&raw-leaves=false",
        "chunker=size-100&preserve-mode=true&preserve-mtime=true",
        "chunker=rabin-16-32-64&inline=true", "chunker=size-100&inline=true&hash=blake3",
        "wrap-with-directory=true&max-directory-links=2",
    ])
    func thePartialCARHoldsExactlyTheNewBlocksFromAnyOffset(query: String) async throws {
        let (place, old, new) = (try TemporaryDirectory(), MemoryBlocks(), MemoryBlocks())
        let (tree, text) = (try FileTree(place, query), "\(Array(0..<300))")
        for name in ["same", "d/edited"] { try place.write(name, name + text) }
        let workshop = try ImportWorkshop()
        let base = BaseBlocks(
            root: try await old.add(tree), isComplete: true, scratch: workshop.scratch)
        for cid in old.blocks.keys {
            var key = [UInt8](repeating: 0, count: 32)
            key.withUnsafeMutableBytes { cid.multihashKey32.write(to: $0) }
            try base.add(Array(key[..<5]))
            try base.add(Array(key[5...]))
        }
        try place.write("d/edited", "d/edited" + text.replacing("150", with: "xxx") + text)
        for name in ["d/e/small", "twin"] { try place.write(name, String(text.suffix(60))) }
        try place.write("empty", "")
        let root = try await new.add(tree)

        let planner = try VersionPlanner(
            tree.options(), base: base, log: EntryLog { _ in }, workshop: workshop)
        let plan = try await planner.plan(tree.makeInput(), meter: ProgressMeter())
        let body = try RecipeBody(tree.makeInput(), plan, form: nil)
        let archive = try await read(body, from: 0)
        var (reader, sent) = (CARReader(), [CID: [UInt8]]())
        for case .section(let section) in try archive.withUnsafeBytes({ try reader.feed($0) }) {
            #expect(sent[section.cid] == nil)
            sent[section.cid] = section.block
        }
        #expect(plan.root.cid == root)
        #expect(sent == new.blocks.filter { old.blocks[$0.key] == nil })
        #expect(plan.summary.sentByteCount == UInt64(archive.count))
        for offset in stride(from: archive.count, to: 0, by: -397) {
            #expect(try await read(body, from: offset) == Array(archive[offset...]))
        }
        withExtendedLifetime(place) {}
    }

    @Test(arguments: ["chunker=size-100", "chunker=size-100&max-directory-links=2"])
    func aCacheOfTheBaseLimitsLookupsToTheChange(query: String) async throws {
        let (place, home) = (try TemporaryDirectory(), try TemporaryDirectory())
        let (old, new, workshop) = (MemoryBlocks(), MemoryBlocks(), try ImportWorkshop())
        let tree = try FileTree(place, query)
        let cache = try HashCache(tree.makeInput(), tree.options(), home: home.path)
        func plan(_ base: BaseBlocks, lookUp: @escaping ([CID]) throws -> Void) async throws
            -> VersionPlan
        {
            let writer = HashCacheWriter(cache)
            let planner = try VersionPlanner(
                tree.options(), base: base, log: EntryLog(cache: writer) { _ in },
                workshop: workshop)
            (planner.cache, planner.lookUp) = (HashCacheReader(cache), lookUp)
            let plan = try await planner.plan(tree.makeInput(), meter: ProgressMeter())
            writer.commit(root: plan.root.cid) { Issue.record("\($0)") }
            return plan
        }
        let text = "\(Array(0..<100))"
        for number in 0..<30 { try place.write("d\(number % 5)/f\(number)", "\(number)") }
        try place.write("d0/large", text)
        let root = try await old.add(tree)
        _ = try await plan(BaseBlocks(root: root, isComplete: true, scratch: workshop.scratch)) {
            Issue.record("an exhaustive list needs no lookup of \($0)")
        }
        try place.write("d0/large", text + "more")
        _ = try await new.add(tree)

        let base = BaseBlocks(root: root, isComplete: true, scratch: workshop.scratch)
        base.isExhaustive = false
        try HashCacheNodes.read(cache, of: root, base.add)
        var asked: [CID] = []
        let partial = try await plan(base) { cids in
            asked += cids
            for cid in cids where old.blocks[cid] != nil { try base.insert(cid) }
        }
        let archive = try await read(RecipeBody(tree.makeInput(), partial, form: nil), from: 0)
        var (reader, sent) = (CARReader(), [CID: [UInt8]]())
        for case .section(let section) in try archive.withUnsafeBytes({ try reader.feed($0) }) {
            sent[section.cid] = section.block
        }
        #expect(sent == new.blocks.filter { old.blocks[$0.key] == nil })
        // Besides the new blocks, only the unchanged chunks of the changed file.
        #expect(asked.count == sent.count + text.utf8.count / 100)
        withExtendedLifetime((place, home)) {}
    }

    @Test(arguments: ["", "raw-leaves=false"])
    func anEditWithARestoredTimeIsNamedWhenTheFileIsSent(query: String) async throws {
        let (place, workshop) = (try TemporaryDirectory(), try ImportWorkshop())
        let tree = try FileTree(place, query)
        let base = BaseBlocks(
            root: try await MemoryBlocks().add(tree), isComplete: true, scratch: workshop.scratch)
        try place.write("f", "one")
        let file = try FileDescriptor(place.path + "/f", for: .update)
        let old = EntryMetadata(mtime: UnixFSTime(seconds: 1))
        try file.apply(old)
        let planner = try VersionPlanner(
            tree.options(), base: base, log: EntryLog { _ in }, workshop: workshop)
        let plan = try await planner.plan(tree.makeInput(), meter: ProgressMeter())
        let body = try RecipeBody(tree.makeInput(), plan, form: nil)

        try file.setPermissions(0o600)
        #expect(try await read(body, from: 0).count == plan.summary.sentByteCount)
        try file.writeAll(Array("two".utf8), at: 0)
        try file.apply(old)
        let error = await #expect(throws: FileChanged.self) { try await read(body, from: 0) }
        #expect(error?.path == place.path + "/f")
    }

    @Test func theLibraryComputesTheRootOfKubo() async throws {
        let place = try TemporaryDirectory()
        try place.write(".hidden", "x")
        var tree = FileTree(place.path, profile: .unixfsV0_2015)
        #expect(try await tree.computeRoot().skippedHiddenCount == 0)
        tree.includesHidden = false
        let root = try await tree.computeRoot()
        #expect("\(root.cid)" == "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn")
        #expect(root.skippedHiddenCount == place.names.count)
    }
}
