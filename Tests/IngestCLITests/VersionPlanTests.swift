import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct VersionPlanTests {
    @Test(arguments: [
        "chunker=size-100", "chunker=size-100&raw-leaves=false&max-file-links=3",
        "chunker=size-100&layout=trickle&cid-version=0&raw-leaves=false",
        "chunker=size-100&preserve-mode=true&preserve-mtime=true",
        "chunker=rabin-16-32-64&inline=true", "chunker=size-100&inline=true&hash=blake3",
        "wrap-with-directory=true&max-directory-links=2",
    ])
    func theStreamsAndTheCARHoldExactlyTheNewBlocks(query: String) async throws {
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

        for worthwhileByteCount in [0, 3000, .max] {
            let streams = MemoryStreams(worthwhileByteCount: worthwhileByteCount)
            let planner = VersionPlanner(
                try tree.options(), filter: streams.makeFilter(base), log: EntryLog { _ in },
                workshop: workshop)
            let plan = try await planner.plan(tree.makeInput())
            #expect(plan.root.cid == root)
            #expect(
                try streams.blocks(with: plan) == new.blocks.filter { old.blocks[$0.key] == nil })
            #expect(streams.leaves.isEmpty == (worthwhileByteCount == .max))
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
            let filter = MemoryStreams(worthwhileByteCount: .max).makeFilter(base)
            filter.lookUp = lookUp
            let planner = VersionPlanner(
                try tree.options(), filter: filter, log: EntryLog(cache: writer) { _ in },
                workshop: workshop)
            planner.cache = HashCacheReader(cache)
            let plan = try await planner.plan(tree.makeInput())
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
        let sent = try MemoryStreams(worthwhileByteCount: .max).blocks(with: partial)
        #expect(sent == new.blocks.filter { old.blocks[$0.key] == nil })
        // Besides the new blocks, only the unchanged chunks of the changed file.
        #expect(asked.count == sent.count + text.utf8.count / 100)
        withExtendedLifetime((place, home)) {}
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
