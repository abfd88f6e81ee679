import FileImport
import PosixIO

/// Consecutive CAR sections that one stream sends, and keeps in memory until they are acknowledged.
struct StreamUnit: Sendable {
    /// The most that a stream sends in one request, except for the rest of the last block.
    static let fullByteCount = 16 << 20
    /// Many streams have smaller units, down to this size, so that all fit in `memoryByteCount`.
    static let leastByteCount = fullByteCount / 2
    static let memoryByteCount = MemoryBudget.automatic().byteCount
    /// Smaller runs of bytes are copied together, so that few writes reach the socket.
    private static let pieceByteCount = 128 << 10

    private(set) var pieces: [TransferBuffer] = []
    private(set) var byteCount = 0
    private var leafByteCount = 0
    private var meter: ProgressMeter?

    init() {}

    /// Sections that count for no meter.
    init(_ sections: TransferBuffer) {
        pieces = [sections]
        byteCount = sections.byteCount
    }

    /// The largest unit that each of so many streams can keep.
    static func byteCount(among streamCount: Int) -> Int {
        max(leastByteCount, min(fullByteCount, memoryByteCount / max(1, streamCount)))
    }

    /// - Parameter meter: Counts a leaf once it is on its way.
    mutating func append(_ block: PlannedBlock, meter: ProgressMeter?) {
        block.head.withUnsafeBytes { append(copying: $0) }
        if block.payload.byteCount >= Self.pieceByteCount {
            pieces.append(block.payload)
        } else {
            block.payload.withBytes { append(copying: $0) }
        }
        block.tail.withUnsafeBytes { append(copying: $0) }
        byteCount += block.sectionByteCount
        if block.isLeaf { leafByteCount += block.byteCount }
        self.meter = meter
    }

    func makeProgress() -> UnitProgress { UnitProgress(limit: leafByteCount, meter: meter) }

    private mutating func append(copying bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        let filled = pieces.last?.byteCount ?? Self.pieceByteCount
        if filled + bytes.count > Self.pieceByteCount {
            // After small leaves, more are likely. Growing a buffer would copy them repeatedly.
            let capacity = filled < Self.pieceByteCount ? Self.pieceByteCount : bytes.count
            pieces.append(TransferBuffer(capacity: capacity))
        }
        pieces[pieces.count - 1].storage.writeBytes(bytes)
    }
}

/// A range of a unit as the body of one request.
///
/// `@unchecked Sendable`: the transport asks for one piece at a time.
final class UnitBody: RequestBodySource, @unchecked Sendable {
    private var pieces: ArraySlice<TransferBuffer>
    private let range: Range<Int>
    private let progress: UnitProgress
    private var position = 0

    init(_ pieces: [TransferBuffer], in range: Range<Int>, progress: UnitProgress) {
        self.pieces = pieces[...]
        self.range = range
        self.progress = progress
    }

    func next() -> TransferBuffer? {
        progress.noteTaken(upTo: min(position, range.upperBound))
        while position < range.upperBound, var piece = pieces.popFirst() {
            let start = position
            position += piece.byteCount
            guard position > range.lowerBound else { continue }
            piece = piece.removeFirst(atMost: range.upperBound - start)
            piece.dropFirst(max(0, range.lowerBound - start))
            return piece
        }
        return nil
    }
}
