import Spill

/// A buffer at a stable address.
final class OwnedBuffer {
    let bytes = UnsafeMutableRawBufferPointer.allocate(
        byteCount: ArchiveEvent.maximumDataByteCount, alignment: 16)

    deinit { bytes.deallocate() }

    func prefix(_ count: Int) -> UnsafeRawBufferPointer { .init(rebasing: bytes[..<count]) }
}

/// Serves many small reads of a seekable source from few large ones.
final class ReadWindow {
    private let source: any PositionedReader
    private let sourceByteCount: UInt64
    private let buffer = OwnedBuffer()
    private var range: Range<UInt64> = 0..<0
    /// The last range that was read, even if a later read has failed.
    private var previous: Range<UInt64> = 0..<0

    init(_ source: any PositionedReader, byteCount: UInt64) {
        self.source = source
        sourceByteCount = byteCount
    }

    /// At least `count` bytes from `offset` on, valid until the next call.
    ///
    /// - Parameters:
    ///   - count: At most `ArchiveEvent.maximumDataByteCount`.
    ///   - wanted: How much the caller expects to need. More is read only while reads are sequential.
    func bytes(at offset: UInt64, atLeast count: Int, wanted: UInt64 = .max) throws
        -> UnsafeRawBufferPointer
    {
        guard offset <= sourceByteCount, UInt64(count) <= sourceByteCount - offset else {
            throw UnpackError.truncated(offset: sourceByteCount)
        }
        if offset < range.lowerBound || offset + UInt64(count) > range.upperBound {
            let isSequential = (previous.lowerBound...previous.upperBound + 64).contains(offset)
            let ahead = max(wanted, UInt64(max(count, isSequential ? 2 * previous.count : 0)))
            let length = min(ahead, UInt64(buffer.bytes.count), sourceByteCount - offset)
            range = 0..<0
            try source.read(at: offset, into: .init(rebasing: buffer.bytes[..<Int(length)]))
            range = offset..<offset + length
            previous = range
        }
        return .init(rebasing: buffer.bytes[Int(offset - range.lowerBound)..<range.count])
    }
}
