import ImportPipeline
import Importer
import PosixIO
import Spill
import Testing

@testable import FileImport
@testable import ingest_cli

/// A file read straight into the slabs gives the root it gives when its bytes are handed in.
struct LocalImportTests {
    private static let sizes = [0, 1, 262_143, 262_144, 1 << 20, (1 << 20) + 1, 5_000_003]

    private static let noise: [UInt8] = {
        var state: UInt64 = 0x9E37_79B9_7F4A_7C15
        return (0..<625_001).flatMap { _ in
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return withUnsafeBytes(of: state, Array.init)
        }
    }()

    private func pipeline(_ chunker: String, spareCount: Int = 4) throws -> ImportPipeline {
        var overrides = ImportOptions.Overrides()
        overrides.chunker = chunker
        return try ImportPipeline(
            options: ImportOptions(profile: .unixfsV1_2025, overrides: overrides),
            sink: EntryLog { _ in }, scratch: MemoryScratch(),
            workers: WorkerPool(name: "hash", threadCount: 2),
            slabs: SlabPool(spareCount: spareCount))
    }

    @Test(arguments: ["size-1048576", "size-1000", "size-2096896", "buzhash", "rabin"])
    func aFileReadByWorkersHasTheRootOfItsBytes(chunker: String) async throws {
        let place = try TemporaryDirectory()
        var names: [String] = []
        let handedIn = try pipeline(chunker)
        try await handedIn.prepare()
        handedIn.addDirectory(try ImportPath(components: [Array("top".utf8)]), .none)
        for (index, size) in Self.sizes.enumerated() {
            let name = "f\(index)"
            names.append(name)
            let content = Array(Self.noise.prefix(size))
            let file = try FileDescriptor(place.path + "/" + name, for: .create)
            try file.writeAll(content, at: 0)
            try await handedIn.prepare()
            handedIn.beginFile(
                try ImportPath(components: [Array("top".utf8), Array(name.utf8)]), .none)
            for start in stride(from: 0, to: size, by: 100_000) {
                try await handedIn.prepare()
                try content[start..<min(size, start + 100_000)].withUnsafeBytes {
                    try handedIn.append($0)
                }
            }
            try handedIn.endFile()
        }
        var input = AddInput(
            source: .trees([
                .init(argument: RawArgument(argument: place.path), name: Array("top".utf8))
            ]))
        input.callOverlap = .never
        let meter = ProgressMeter()
        let read = try await LocalImport(
            input: input, pipeline: pipeline(chunker), meter: meter
        ).run()
        #expect(read.root.cid == (try await handedIn.finish()).cid)
        #expect(meter.byteCount == Self.sizes.reduce(0, +))
    }

    /// No read returns before twelve are in progress.
    @Test(.timeLimit(.minutes(5))) func theReadsOfASlowFileOverlapInTheSlabs() async throws {
        let place = try TemporaryDirectory()
        let file = try FileDescriptor(place.path + "/f", for: .create)
        let byteCount = 4 * Self.noise.count
        for start in stride(from: 0, to: byteCount, by: Self.noise.count) {
            try file.writeAll(Self.noise, at: start)
        }
        func root(readers: WorkerPool?, check: @escaping @Sendable (Int) -> Void) async throws
            -> ImportedEntry
        {
            let pipeline = try pipeline("size-1048576", spareCount: 20)
            try await pipeline.prepare()
            pipeline.beginFile(try ImportPath(components: [Array("f".utf8)]), .none)
            try await pipeline.appendContents(
                of: file, byteCount: byteCount, readers: readers, check: check)
            try pipeline.endFile()
            return try await pipeline.finish()
        }
        let started = Monitor(0)
        let slow = try await root(readers: WorkerPool(name: "files", threadCount: 16)) { _ in
            started.withLock { $0 += 1 }
            started.wakeAll()
            _ = started.wait { $0 >= 12 ? true : nil }
        }
        #expect(try await slow.cid == root(readers: nil) { _ in }.cid)
    }

    @Test(arguments: ["size-1048576", "buzhash"], [false, true])
    func aFileThatIsShorterThanItWasIsAnError(chunker: String, isSlow: Bool) async throws {
        let readers = isSlow ? try WorkerPool(name: "files", threadCount: 2) : nil
        let place = try TemporaryDirectory()
        try place.write("f", String(repeating: "x", count: 600_000))
        let file = try FileDescriptor(place.path + "/f", for: .read)
        let pipeline = try pipeline(chunker)
        try await pipeline.prepare()
        pipeline.beginFile(try ImportPath(components: [Array("f".utf8)]), .none)
        await #expect(throws: IOError.self) {
            try await pipeline.appendContents(of: file, byteCount: 600_001, readers: readers) {
                _ in
            }
            try pipeline.endFile()
            _ = try await pipeline.finish()
        }
        await pipeline.abandon()
    }
}
