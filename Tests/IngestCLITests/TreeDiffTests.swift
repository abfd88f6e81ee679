import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct TreeDiffTests {
    private static let hamt = "max-directory-links=4&max-hamt-fanout=8"

    private func changes(_ old: CID, _ new: CID, _ store: MemoryBlocks) async throws -> [String] {
        var lines: [String] = []
        try await TreeDiff.compare(old, new, reading: TreeBatches(store)) { change in
            let sign = change.old == nil ? "+" : change.new == nil ? "-" : "M"
            lines.append("\(sign)\(RawPath(names: change.path))")
        }
        return lines.sorted()
    }

    @Test(arguments: ["", hamt], ["", hamt, "max-directory-links=4&max-hamt-fanout=16"])
    func directoryLayoutsDoNotAffectTheResult(before: String, after: String) async throws {
        let (place, store) = (try TemporaryDirectory(), MemoryBlocks())
        for number in 0..<40 { try place.write("\(number)", "old") }
        let old = try await store.add(FileTree(place, before))
        for number in 0..<10 { try FileSystem.removeFile("\(place.path)/\(number)") }
        for number in 39..<50 { try place.write("\(number)", "new") }
        try place.write("0/inner", "new")
        let new = try await store.add(FileTree(place, after))
        var expected = ["M39", "+0", "+0/inner"]
        for number in 0..<10 { expected += ["-\(number)", "+\(40 + number)"] }
        #expect(try await changes(old, new, store) == expected.sorted())
        withExtendedLifetime(place) {}
    }

    @Test func sharedBlocksAreNotLoaded() async throws {
        let (place, store, second) = (try TemporaryDirectory(), MemoryBlocks(), MemoryBlocks())
        for number in 0..<60 { try place.write("\(number)/f", "\(number)") }
        let old = try await store.add(FileTree(place, Self.hamt))
        try place.write("7/f", "new")
        let new = try await second.add(FileTree(place, Self.hamt))
        let shared = Set(store.blocks.keys).intersection(second.blocks.keys)
        store.blocks.merge(second.blocks) { first, _ in first }
        #expect(try await changes(old, new, store) == ["M7/f"])
        #expect(shared.isDisjoint(with: store.requests))
        withExtendedLifetime(place) {}
    }
}
