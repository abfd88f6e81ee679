import Hummingbird
import Importer
import Multiformats
import NIOCore
import ShardReading
import Telemetry

/// What a request's path names, with its verified top block.
package struct Content: Sendable {
    package let cid: CID
    package let block: ByteBuffer
    package let dataset: DatasetReader

    package init(cid: CID, block: ByteBuffer, dataset: DatasetReader) {
        self.cid = cid
        self.block = block
        self.dataset = dataset
    }

    package func blocks(_ scope: DAGWalk.Scope) -> BlockStream {
        BlockStream(root: cid, rootBlock: block, scope: scope, in: dataset)
    }

    /// A range of a file. A short one is read now, so that the whole response is one write.
    func body(of range: Range<Int>, reader: BlockReader, metrics: DaemonMetrics) async throws
        -> ResponseBody
    {
        // After a failure, the stream sends the bytes that precede it and then reports it.
        guard let bytes = try? await ShortRead.bytes(range, ofFile: cid, block: block, in: dataset)
        else { return try await stream(range, reader: reader, metrics: metrics) }
        metrics.sent(bytes.readableBytes)
        return ResponseBody(byteBuffer: bytes)
    }

    /// A range of a file that is read only while the body is written.
    func stream(_ range: Range<Int>, reader: BlockReader, metrics: DaemonMetrics) async throws
        -> ResponseBody
    {
        try await download(byteCount: range.count, reader: reader, metrics: metrics) {
            try await $0.writeFile(self, range: range)
        }
    }

    /// A body that `produce` writes from the blocks of this content.
    ///
    /// - Throws: If this peer cannot decode them, which the body could report only by aborting.
    package func download(
        byteCount: Int? = nil, gzipLevel: Int? = nil, reader: BlockReader, metrics: DaemonMetrics,
        _ produce: @escaping @Sendable (ContentWriter) async throws -> Void
    ) async throws -> ResponseBody {
        try await dataset.checkIsDecodable()
        return ContentWriter.body(
            byteCount: byteCount, gzipLevel: gzipLevel, reader: reader, metrics: metrics
        ) { [dataset] writer in
            let hold = try await dataset.hold(forDownloadOf: byteCount)
            defer { withExtendedLifetime(hold) {} }
            try await produce(writer)
        }
    }
}
