import ErasureCoding
import NIOCore
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// One fragment computed from a sealed shard file, in `ShardFraming.stream`.
struct SpooledFragment: AsyncSequence, Sendable {
    private let spool: SpooledShard
    private let extractor: FragmentExtractor
    private let workers: WorkerPool

    init(_ number: Int, of file: ShardFile, code: FragmentCode, workers: WorkerPool) throws {
        try self.init(number, of: .file(file), code: code, workers: workers)
    }

    init(_ number: Int, of spool: SpooledShard, code: FragmentCode, workers: WorkerPool) throws {
        self.spool = spool
        self.workers = workers
        let layout = code.layout(shardByteCount: spool.byteCount)
        extractor = try FragmentExtractor(fragment: number, of: layout)
    }

    /// Describes all fragments of a shard that was not encoded while it was written.
    ///
    /// The file is verified last: receivers cannot detect corruption that preceded the encoding.
    static func describeAll(
        of file: ShardFile, shard: ShardDescription, code: FragmentCode, workers: WorkerPool
    ) async throws -> [ShardDescription] {
        var fragments: [ShardDescription] = []
        let tap = try FragmentTap(code, streams: [:], hashers: workers) { fragments = $0 }
        try await tap.encode(SpooledShard.file(file).makeScanner(on: workers))
        let inspection = try await workers.run { try ShardInspection(file, shard) }
        while try await workers.run({ try inspection.advance() }) > 0 {
            try Task.checkCancellation()
        }
        return fragments
    }

    func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(read: spool.makeReader(), extractor: extractor, workers: workers)
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        let read: @Sendable (Range<Int>) throws -> ByteBuffer
        let extractor: FragmentExtractor
        let workers: WorkerPool
        let framer = FragmentFramer()
        var position = 0

        mutating func next() async throws -> ByteBuffer? {
            let layout = extractor.layout
            defer { position += 1 }
            if position > layout.blockCount { return nil }
            try Task.checkCancellation()
            if position == layout.blockCount {
                return ByteBuffer(bytes: ShardFraming.finalFrame(shard: framer.finish(layout).cid))
            }
            let block = try await workers.run { [extractor, read, position] in
                try extractor.block(at: position, reading: read)
            }
            return try framer.frame(block)
        }
    }
}
