import NIOCore
import PosixIO
import ShardStorage

/// A sealed shard on this peer, for the transfers that are not streamed.
enum SpooledShard: Sendable {
    case file(ShardFile)
    case memory(BufferedFile)

    var byteCount: Int {
        switch self {
        case .file(let file): file.byteCount
        case .memory(let file): file.byteCount
        }
    }

    /// Returns a function that reads ranges of the shard. It blocks.
    func makeReader() -> @Sendable (Range<Int>) throws -> ByteBuffer {
        switch self {
        case .file(let file): { [reader = file.makeReader()] in try reader.readBuffer($0) }
        case .memory(let file): { file.read($0) }
        }
    }

    /// Returns a function that yields the whole shard file in pieces.
    func makeScanner(on workers: WorkerPool) -> () async throws -> ByteBuffer? {
        let read = makeReader()
        var rest = 0..<byteCount
        return {
            guard !rest.isEmpty else { return nil }
            let range = rest.prefix(ShardFileReader.pieceByteCount)
            rest = rest.dropFirst(range.count)
            return try await workers.run { try read(range) }
        }
    }
}
