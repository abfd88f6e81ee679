import ImportPipeline
import Importer
import PosixIO

/// Threads, buffers and scratch space for imports.
package struct ImportWorkshop: Sendable {
    private let workers: WorkerPool
    private let slabs: SlabPool
    package let scratch: ClientScratch

    package init() throws {
        let count = ProcessorCount.available
        // The one thread that reads and cuts comes first: once it waits, so do all others.
        workers = try WorkerPool(name: "hash", threadCount: count, niceness: 5)
        slabs = SlabPool(spareCount: 20 + 2 * count)
        scratch = Self.makeScratch()
    }

    package static func makeScratch() -> ClientScratch {
        // Not /tmp, which may be memory: what spills is what was too much for that.
        ClientScratch(directory: environment("TMPDIR") ?? "/var/tmp")
    }

    package func makeVerifier() -> SectionVerifier {
        SectionVerifier(workers: workers, slabs: slabs)
    }

    package func makePipeline(
        _ options: ImportOptions, sink: any BlockSink
    ) throws -> ImportPipeline {
        try ImportPipeline(
            options: options, sink: sink, scratch: scratch, workers: workers, slabs: slabs)
    }
}
