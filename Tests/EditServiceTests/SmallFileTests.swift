import EditService
import ImportPipeline
import Importer
import Multiformats
import PosixIO
import SeededRandom
import Spill
import Testing

struct SmallFileTests {
    private final class Collector: BlockSink {
        var blocks: [CID: [UInt8]] = [:]

        func put(_ cid: CID, _ block: BlockBytes) {
            blocks[cid] = Array(block.prefix) + block.payload + block.suffix
        }

        func entryDone(_ entry: ImportedEntry) {}
    }

    private static let variants: [@Sendable (inout ImportOptions.Overrides) -> Void] = [
        { _ in }, { $0.chunker = "size-1000" }, { $0.chunker = "rabin-128-256-512" },
        { ($0.chunker, $0.layout) = ("size-1000", "trickle") }, { $0.inline = true },
        { ($0.chunker, $0.mode) = ("size-1000", 0o640) },
    ]

    @Test(arguments: ImportProfile.allCases, variants.indices)
    func itHasTheBlocksOfThePipeline(profile: ImportProfile, variant: Int) async throws {
        var overrides = ImportOptions.Overrides()
        Self.variants[variant](&overrides)
        let options = try ImportOptions(profile: profile, overrides: overrides)
        let workers = try WorkerPool(name: "hash", threadCount: 1)
        defer { workers.shutDown() }
        var random = SeededGenerator(seed: 1)
        let slabs = SlabPool(spareCount: 2)
        for byteCount in [0, 10, 1000, 1001, 5000] {
            let (bytes, collector) = (random.bytes(byteCount), Collector())
            let pipeline = try ImportPipeline(
                options: options, sink: collector, scratch: MemoryScratch(), workers: workers,
                slabs: slabs)
            try await pipeline.prepare()
            pipeline.beginFile(try ImportPath(components: [Array("file".utf8)]), .none)
            try bytes.withUnsafeBytes { try pipeline.append($0) }
            try pipeline.endFile()
            let expected = try await pipeline.finish()
            let file = try bytes.withUnsafeBytes {
                try SmallFile($0, options: options, scratch: MemoryScratch())
            }
            #expect(file.entry == expected)
            #expect(
                Dictionary(file.blocks.map { ($0.cid, $0.bytes) }) { $1 } == collector.blocks)
        }
    }
}
