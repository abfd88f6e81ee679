import NIOCore
import ShardStorage

/// Forwards the sections of an open shard to the streams of its replicas, which share the buffers.
final class ReplicaTap: ShardTap {
    private let streams: [ShardStream]
    private var position = 0
    private var sections = ShardFormat.firstSectionOffset..<Int.max

    init(streams: [ShardStream]) { self.streams = streams }

    func append(_ segment: ByteBuffer) async {
        let start = position
        position += segment.readableBytes
        let wanted = (start..<position).clamped(to: sections)
        var rest = segment
        rest.moveReaderIndex(forwardBy: wanted.isEmpty ? 0 : wanted.lowerBound - start)
        rest.moveWriterIndex(to: rest.readerIndex + wanted.count)
        while rest.readableBytes > 0,
            let piece = rest.readSlice(length: min(rest.readableBytes, ShardStream.pieceByteCount))
        {
            for stream in streams { await stream.write(piece) }
        }
    }

    func endBlocks(at offset: Int) { sections = sections.lowerBound..<offset }

    /// Receivers derive the header from the final frame.
    func finish(header: [UInt8]) {}

    func cancel() {
        for stream in streams { stream.cancel() }
    }
}
