import NIOCore
import PosixIO
import ShardStorage

/// The CARv1 of a shard in pieces, each read on a worker when it is asked for.
package struct ShardPieces: AsyncSequence, Sendable {
    package typealias Element = ByteBuffer

    let shard: ShardFile
    let workers: WorkerPool

    package init(shard: ShardFile, workers: WorkerPool) {
        self.shard = shard
        self.workers = workers
    }

    package func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(shard: shard, workers: workers)
    }

    package struct AsyncIterator: AsyncIteratorProtocol {
        private let reader: ShardFileReader
        private let workers: WorkerPool
        private var rest: Range<Int>

        init(shard: ShardFile, workers: WorkerPool) {
            reader = shard.makeReader()
            self.workers = workers
            rest = shard.payloadRange
        }

        package mutating func next() async throws -> ByteBuffer? {
            guard !rest.isEmpty else { return nil }
            let piece = rest.prefix(ShardFileReader.pieceByteCount)
            rest = piece.upperBound..<rest.upperBound
            return try await workers.run { [reader] in try reader.readBuffer(piece) }
        }
    }
}
