import Multiformats
import PosixIO
import Spill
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

        let content = try ArchivePart.joined(
            [first, second, rootless], omitting: nil, scratch: MemoryScratch())
        let body = try RecipeBody(content, form: nil)
        var bytes: [UInt8] = []
        while let piece = try await body.next() { bytes += piece.withBytes { Array($0) } }
        let isEqual = bytes == CARWriter.archive(roots: [root], blocks: blocks)
        #expect(isEqual)
        withExtendedLifetime(place) {}
    }
}
