import Foundation
import Importer
import Multiformats
import Testing

@testable import FileImport
@testable import IngestClient

struct ChangingSourceTests {
    @Test func aPlanOfALiveTreeIsSentAsItWasHashed() async throws {
        let (place, blocks, workshop) = (
            try TemporaryDirectory(), MemoryBlocks(), try ImportWorkshop()
        )
        let tree = try FileTree(place, "chunker=size-100")
        for name in ["grows", "rewritten"] { try place.write(name, "\(name) \(Array(0..<100))") }
        let root = try await blocks.add(tree)
        var input = try tree.makeInput()
        input.callOverlap = .never
        input.live = LiveFiles(keepsGoing: false)
        input.live?.noteChange(FileChanged(path: place.path + "/rewritten"))
        let streams = MemoryStreams(worthwhileByteCount: .max)
        let planner = VersionPlanner(
            try tree.options(), filter: streams.makeFilter(), log: EntryLog { _ in },
            workshop: workshop)
        let plan = try await planner.plan(input)
        let log = try #require(FileHandle(forWritingAtPath: place.path + "/grows"))
        try log.seekToEnd()
        try log.write(contentsOf: Data("more".utf8))
        try place.write("rewritten", "other")

        #expect(plan.root.cid == root)
        #expect(try streams.blocks(with: plan) == blocks.blocks)
        withExtendedLifetime(place) {}
    }
}
