import Multiformats
import PosixIO
import Testing
import VectorInputs

@testable import FileImport
@testable import IngestClient

struct ArchivePartTests {
    @Test func filesWithOneRootAreJoinedIntoOneCAR() async throws {
        let place = try TemporaryDirectory()
        let blocks = try [[1], [2], [UInt8](repeating: 3, count: 1_500_000)].map {
            (try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, $0), $0)
        }
        func save(_ name: String, _ bytes: [UInt8]) throws -> RawPath {
            try FileDescriptor("\(place.path)/\(name)", for: .create).writeAll(bytes, at: 0)
            return RawPath(argument: "\(place.path)/\(name)")
        }
        let root = blocks[0].0
        let first = try save("1", CARWriter.indexedArchive(roots: [root], blocks: [blocks[0]]))
        let second = try save("2", CARWriter.archive(roots: [root], blocks: [blocks[1]]))
        let other = try save("3", CARWriter.archive(roots: [blocks[1].0], blocks: [blocks[1]]))
        let rootless = try save(
            "4", CARWriter.archive(roots: [CID("bafkqaaa")], blocks: [blocks[2]]))
        let invalid = try save("5", [9, 9])
        let separate = [[first, second], [other], [invalid]]
        #expect(ArchivePart.groups([first, other, invalid, second]) == separate)
        #expect(ArchivePart.groups([rootless, first]).count == 1)

        let streams = MemoryStreams(worthwhileByteCount: .max)
        let plan = try await Self.plan([first, second, rootless], streams)
        #expect(plan.content.roots == [root])
        let isEqual = try plan.committedBlocks().prefix(3).map(\.block) == blocks.map(\.1)
        #expect(isEqual)
        withExtendedLifetime(place) {}
    }

    /// The service takes a leaf from a stream only if a block links to it.
    @Test(arguments: [false, true], [false, true])
    func blocksWithoutALinkAreSentWithTheCommit(isPiped: Bool, isParentFirst: Bool) async throws {
        let (place, stored) = (try TemporaryDirectory(), MemoryBlocks())
        try place.write("tree/f", "\(Array(0..<100))")
        var tree = try FileTree(place, "chunker=size-100")
        tree.path += "/tree/f"
        let root = try await stored.add(tree)
        let leaves = stored.blocks.filter { $0.key != root }.map { ($0.key, $0.value) }
        let parent = [(root, try #require(stored.blocks[root]))]
        let stray = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, [7])
        let blocks = [(stray, [7])] + (isParentFirst ? parent + leaves : leaves + parent)
        let path = place.path + "/car"
        try FileSystem.saveFile(path, CARWriter.archive(roots: [root], blocks: blocks))

        let streams = MemoryStreams(worthwhileByteCount: 0)
        let plan = try await Self.plan([RawPath(argument: path)], streams, isPiped: isPiped)
        let committed = Set(try plan.committedBlocks().map(\.cid))
        let spooled = isPiped && !isParentFirst ? leaves.map(\.0) : []
        #expect(committed == Set([root, stray] + spooled))
        #expect(committed.union(streams.leaves.keys) == Set(blocks.map(\.0)))
    }

    @Test func aCorruptBlockIsNamedWithItsFileAndOffset() async throws {
        let place = try TemporaryDirectory()
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, [1])
        let path = place.path + "/car"
        try FileSystem.saveFile(path, CARWriter.archive(roots: [cid], blocks: [(cid, [2])]))
        let error = await #expect(throws: SourceError.self) {
            try await Self.plan([RawPath(argument: path)], MemoryStreams(worthwhileByteCount: 0))
        }
        let offset = CARHeader(roots: [cid]).encoded.count
        #expect(error?.description.hasPrefix("the block at byte \(offset) of \(path)") == true)
    }

    private static func plan(_ paths: [RawPath], _ streams: MemoryStreams, isPiped: Bool = false)
        async throws -> VersionPlan
    {
        let source: AddInput.Source =
            isPiped
            ? .stream(StreamInput(paths[0]), name: nil) : .trees(try paths.map(AddInput.tree))
        // Reading a CAR makes no request.
        return try await ServiceClient.withClient(
            ServiceConfiguration.all(in: "http://127.0.0.1:1")
        ) {
            let context = try UploadContext($0, retryDuration: nil) { Issue.record("\($0)") }
            return try await CARSource(AddInput(source: source))
                .plan(through: streams.makeFilter(), in: context)
        }
    }
}
