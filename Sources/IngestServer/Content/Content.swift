import Hummingbird
import Importer
import Multiformats
import NIOCore
import ShardReading
import Telemetry

/// What a request's path names, with its verified top block.
struct Content: Sendable {
    let cid: CID
    let block: ByteBuffer
    let dataset: DatasetReader

    func blocks(_ scope: DAGWalk.Scope) -> BlockStream {
        BlockStream(root: cid, rootBlock: block, scope: scope, in: dataset)
    }

    /// A range of a file. A short one is read now, so that the whole response is one write.
    func body(of range: Range<Int>, reader: BlockReader, metrics: DaemonMetrics) async
        -> ResponseBody
    {
        // After a failure, the stream sends the bytes that precede it and then reports it.
        guard let bytes = try? await ShortRead.bytes(range, ofFile: cid, block: block, in: dataset)
        else { return stream(range, reader: reader, metrics: metrics) }
        metrics.sent(bytes.readableBytes)
        return ResponseBody(byteBuffer: bytes)
    }

    /// A range of a file that is read only while the body is written.
    func stream(_ range: Range<Int>, reader: BlockReader, metrics: DaemonMetrics) -> ResponseBody {
        ContentWriter.body(byteCount: range.count, reader: reader, metrics: metrics) {
            try await $0.writeFile(self, range: range)
        }
    }
}
