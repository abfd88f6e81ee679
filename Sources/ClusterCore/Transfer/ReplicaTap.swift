import NIOCore
import ShardStorage

/// Forwards the sections of an open shard to the streams of its replicas, which share the buffers.
final class ReplicaTap: ShardTap {
    private let streams: [ShardStream]
    private var position = 0
    private var sections = ShardFormat.firstSectionOffset..<Int.max

    init(streams: [ShardStream]) { self.streams = streams }

    func append(_ bytes: UnsafeRawBufferPointer) async {
        let start = position
        position += bytes.count
        var rest = (start..<position).clamped(to: sections)
        while !rest.isEmpty, streams.contains(where: \.isOpen) {
            let count = min(rest.count, ShardStream.pieceByteCount)
            let run = bytes[(rest.lowerBound - start)...].prefix(count)
            var piece = ByteBufferAllocator().buffer(capacity: count)
            piece.writeBytes(UnsafeRawBufferPointer(rebasing: run))
            for stream in streams { await stream.write(piece) }
            rest = rest.dropFirst(count)
        }
    }

    func endBlocks(at offset: Int) { sections = sections.lowerBound..<offset }

    /// Receivers derive the header from the final frame.
    func finish(header: [UInt8]) {}

    func cancel() {
        for stream in streams { stream.cancel() }
    }
}
