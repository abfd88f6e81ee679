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
        guard !wanted.isEmpty,
            let slice = segment.getSlice(at: wanted.lowerBound - start, length: wanted.count)
        else { return }
        for stream in streams { await stream.write(contentsOf: [slice]) }
    }

    func endBlocks(at offset: Int) { sections = sections.lowerBound..<offset }

    /// Receivers derive the header from the final frame.
    func finish(header: [UInt8]) {}

    func cancel() {
        for stream in streams { stream.cancel() }
    }
}
