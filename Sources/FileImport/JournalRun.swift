import Importer
import Multiformats
import PosixIO

/// Consecutive leaves of one file in a `HashJournal`.
struct JournalSegment: Sendable {
    let key: [UInt8]
    let stamp: [UInt8]
    /// The position of its first leaf in the file.
    let offset: Int
    /// Encoded `ImportRecord`s.
    var records: [UInt8] = []
    /// Set in the last segment of a file.
    var root: HashedFile?

    func append(to bytes: inout [UInt8]) {
        bytes.appendRun(key)
        bytes.appendRun(stamp)
        bytes.appendNumber(UInt64(offset))
        bytes.appendRun(records)
        bytes.append(root == nil ? 0 : 1)
        guard let root else { return }
        bytes.append(root.cid)
        bytes.appendNumber(root.cumulativeByteCount)
        bytes.appendNumber(root.fileByteCount)
    }

    static func decodeAll(_ payload: UnsafeRawBufferPointer) throws -> [JournalSegment] {
        var cursor = ByteCursor(payload)
        var segments: [JournalSegment] = []
        while !cursor.isAtEnd {
            var segment = try JournalSegment(
                key: cursor.run(), stamp: cursor.run(), offset: cursor.count(),
                records: cursor.run())
            if try cursor.byte() == 1 {
                segment.root = try HashedFile(
                    cid: cursor.cid(), cumulativeByteCount: cursor.number(),
                    fileByteCount: cursor.number())
            }
            segments.append(segment)
        }
        return segments
    }
}

/// Reads the segments of one import, which are in the order of its walk. A copy keeps its position.
struct JournalRun: Sendable {
    let file: FileDescriptor
    private let cache: HashCache
    private var frames: Range<Int>
    private var segments: ArraySlice<JournalSegment> = []

    init(frames: Range<Int>, of file: FileDescriptor, in cache: HashCache) {
        self.frames = frames
        self.file = file
        self.cache = cache
    }

    mutating func skip(to key: [UInt8]) {
        while peek()?.key.lexicographicallyPrecedes(key) == true { segments.removeFirst() }
    }

    /// The next segment, if it continues this state of a file at this offset.
    mutating func takeSegment(of key: [UInt8], _ stamp: FileStamp, at offset: Int)
        -> JournalSegment?
    {
        guard let next = peek(), next.key == key, next.stamp == stamp.bytes, next.offset == offset
        else { return nil }
        return segments.removeFirst()
    }

    private mutating func peek() -> JournalSegment? {
        guard segments.isEmpty, !frames.isEmpty else { return segments.first }
        do {
            let payload = try cache.readFrame(of: file, at: frames.lowerBound)
            frames = frames.dropFirst(HashCache.frameHeadByteCount + payload.count)
            segments = try payload.dropFirst().withUnsafeBytes(JournalSegment.decodeAll)[...]
        } catch {
            // The remaining files of this run are hashed again.
            frames = 0..<0
        }
        return segments.first
    }
}
