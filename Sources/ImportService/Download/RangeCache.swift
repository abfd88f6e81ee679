import NIOCore
import Spill

/// Lets a synchronous reader use a remote object: a read of absent bytes throws `Miss`, and the caller
/// downloads them and repeats the step. It reads ahead only while the reads are sequential.
final class RangeCache: PositionedReader {
    struct Miss: Error {
        let range: Range<Int>
    }

    private static let longestByteCount = 4 << 20
    private static let byteLimit = 24 << 20
    private static let rangeLimit = 64

    private let byteCount: Int
    /// The most recently used one last.
    private var ranges: [(range: Range<Int>, bytes: ByteBuffer)] = []
    private var (missCount, missedByteCount) = (0, 0)

    init(byteCount: Int) { self.byteCount = byteCount }

    func read(at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer) throws {
        var done = 0
        while done < buffer.count {
            let position = Int(offset) + done
            guard let index = ranges.lastIndex(where: { $0.range.contains(position) }) else {
                let before = ranges.last { $0.range.upperBound == position }?.range.count ?? 0
                let count = max(buffer.count - done, min(2 * before, Self.longestByteCount))
                throw Miss(range: position..<min(position + count, byteCount))
            }
            let found = ranges.remove(at: index)
            ranges.append(found)
            found.bytes.withUnsafeReadableBytes { bytes in
                let part = bytes[(position - found.range.lowerBound)...].prefix(buffer.count - done)
                UnsafeMutableRawBufferPointer(rebasing: buffer[done...])
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: part))
                done += part.count
            }
        }
    }

    /// Call it after each step that has succeeded.
    func noteProgress() { (missCount, missedByteCount) = (0, 0) }

    /// - Throws: If one step needs more than the cache holds, so that it would be repeated forever.
    func insert(_ bytes: ByteBuffer, for miss: Miss) throws {
        (missCount, missedByteCount) = (missCount + 1, missedByteCount + miss.range.count)
        guard missCount <= 2 * Self.rangeLimit, missedByteCount <= 2 * Self.byteLimit else {
            throw SourceFault(.permanent, "a small part of the archive has an implausible size")
        }
        ranges.append((miss.range, bytes))
        while ranges.count > Self.rangeLimit
            || ranges.reduce(0, { $0 + $1.range.count }) > Self.byteLimit
        {
            ranges.removeFirst()
        }
    }
}
