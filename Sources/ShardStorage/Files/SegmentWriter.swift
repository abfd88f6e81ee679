import PosixIO
import SharedBuffers

import struct NIOCore.ByteBuffer

/// Appends bytes to a new file in long, aligned writes that workers perform while the next segment
/// fills. One task uses it.
///
/// The file is opened for direct I/O where the file system allows it: pages of the page cache are
/// costly to fill and nobody reads them soon. Only the header and the bytes after the last whole unit
/// of the alignment go through it: padding them would make the file system read that unit back in
/// order to cut the padding off.
///
/// A writer with a `BufferedFile.Destination` creates its file only when that outgrows its memory.
/// After `omitFile` it never does, and only its tap then gets the bytes.
final class SegmentWriter {
    private struct Part: Sendable {
        let segment: AlignedBuffer
        let offset: Int
        let byteCount: Int
        /// Released when the part has been written.
        var spare: SegmentPool.Spare?
    }
    /// Alignment of addresses, lengths and offsets that direct I/O asks for.
    static let alignment = 4096
    /// Disk space is asked for in runs of this length, so that a file is written into few extents
    /// whose blocks exist already.
    private static let preallocationByteCount = 32 << 20
    /// Writes of one file under way at once.
    private static let inFlightLimit = 3

    /// The full segments that a spool may keep in memory, which are enough for 16 MiB.
    private static let bufferedLimit = 8

    /// `nil` while what is in the file is counted, or all of it is in memory.
    private var file: FileDescriptor?
    /// Set until the file is created.
    private var destination: BufferedFile.Destination?
    /// Each has a unit of `pool.buffered`.
    private var buffered: [Part] = []
    /// Consecutive parts that wait for the rest of their write.
    private var gathered: [Part] = []
    let pool: SegmentPool
    private let workers: WorkerPool
    /// The open segment. Once it is handed to a worker it is shared and never written to again.
    private(set) var current: AlignedBuffer
    private var filledByteCount = 0
    /// Length of the file up to the start of `current`.
    private var writtenByteCount = 0
    private var preallocatedByteCount = 0
    /// Length of the file beyond which no disk space is asked for ahead of the writes.
    var preallocationLimit = 0
    private var inFlight: [Completion<Void>] = []
    /// The latest `flush`. It outlives that call, so it is unstructured; `finish` or `abandon` awaits it.
    private var flushing: Task<Void, any Error>?
    /// The file's first bytes, kept so that they can be written again with what is known only at the end.
    private var head: AlignedBuffer?
    /// Sees each segment while a worker writes it.
    var tap: (any ShardTap)?
    /// Set for a transient file.
    private var stalls: DiskStalls?
    private var omitsFile = false
    /// Whether bytes have gone only to the tap.
    private(set) var hasDiscardedBytes = false

    /// Whether `finish` synchronizes the file.
    let isDurable: Bool

    init(
        file: FileDescriptor?, destination: BufferedFile.Destination? = nil, pool: SegmentPool,
        workers: WorkerPool
    ) {
        self.file = file
        self.destination = destination
        isDurable = destination == nil
        self.pool = pool
        self.workers = workers
        current = pool.makeSegment()
    }

    deinit { pool.buffered.release(buffered.count) }

    private var openFile: FileDescriptor {
        guard let file else { preconditionFailure("what was skipped is not gone on with yet") }
        return file
    }

    /// The bytes after the last whole unit of the alignment.
    private var unalignedRest: [UInt8] {
        let filled = current.bytes[..<filledByteCount]
        return Array(
            UnsafeRawBufferPointer(rebasing: filled.suffix(filledByteCount % Self.alignment)))
    }

    var byteCount: Int { writtenByteCount + filledByteCount }

    /// Room left in the open segment.
    var room: Int { current.byteCount - filledByteCount }

    /// The next free byte of the open segment. After filling `count` of at most `room` bytes, call
    /// `advance(count)`.
    var nextByte: UnsafeMutableRawPointer { current.base + filledByteCount }

    func advance(_ count: Int) {
        filledByteCount += count
    }

    func append(_ bytes: UnsafeRawBufferPointer) async throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            if room == 0 { try await turnSegment() }
            let run = UnsafeRawBufferPointer(rebasing: rest.prefix(room))
            nextByte.copyMemory(from: run.baseAddress!, byteCount: run.count)
            advance(run.count)
            rest = rest.dropFirst(run.count)
        }
    }

    /// Starts writing the aligned part of the open segment and moves the rest to a new segment.
    ///
    /// - Returns: The moved bytes.
    @discardableResult
    func startNewSegment() async throws -> [UInt8] {
        let wholeByteCount = filledByteCount / Self.alignment * Self.alignment
        let rest = unalignedRest
        if wholeByteCount > 0 {
            filledByteCount = wholeByteCount
            try await turnSegment()
            current.bytes.copyBytes(from: rest)
            filledByteCount = rest.count
        }
        return rest
    }

    /// Starts making all whole units of the alignment durable. Appending may continue meanwhile.
    func flush() async throws -> ShardFlush {
        if omitsFile { return ([], Task {}) }
        let rest = try await startNewSegment()
        writeGathered()
        try await flushing?.value
        let writes = exchange(&inFlight, with: [])
        let synced = Task { [file = openFile, workers] in
            var failure: (any Error)?
            for write in writes {
                do { try await write.value() } catch { failure = failure ?? error }
            }
            if let failure { throw failure }
            try await workers.run { try file.synchronizeData() }
        }
        flushing = synced
        return (rest, synced)
    }

    /// Keeps a short file in memory, and continues in the page cache if the disk cannot keep up.
    func makeTransient() { stalls = DiskStalls(since: .now) }

    /// Keeps a short file in memory, and a longer one nowhere.
    func omitFile() {
        precondition(destination != nil, "the file has not been created")
        omitsFile = true
    }

    /// Counts bytes that the file has already. Nothing may be appended before `resume`.
    func skip(_ count: Int) {
        writtenByteCount += count
    }

    /// Goes on behind the bytes that were skipped.
    ///
    /// - Parameters:
    ///   - path: The file that has them.
    ///   - rest: Those behind the last whole unit of the alignment; `nil` when the file has them, too.
    func resume(_ path: String, rest: [UInt8]?) async throws {
        let restByteCount = writtenByteCount % Self.alignment
        writtenByteCount -= restByteCount
        preallocatedByteCount = writtenByteCount
        let (current, offset) = (current, writtenByteCount)
        let head = offset > 0 ? AlignedBuffer(byteCount: Self.alignment) : nil
        file = try await workers.run {
            let file = try FileDescriptor(path, for: .update, isDirect: true)
            // Direct reads have to be aligned, too.
            let source = try FileDescriptor(path, for: .read)
            if let head { try source.readAll(into: head.bytes, at: 0) }
            if let rest {
                guard rest.count == restByteCount else { throw SegmentRestMismatch() }
                current.bytes.copyBytes(from: rest)
            } else {
                try source.readAll(
                    into: UnsafeMutableRawBufferPointer(
                        rebasing: current.bytes[..<restByteCount]), at: offset)
            }
            return file
        }
        self.head = head
        filledByteCount = restByteCount
    }

    /// Writes what is left, puts `header` over the file's first bytes, cuts the file to its length
    /// and makes it durable.
    ///
    /// - Parameter header: At most `alignment` bytes.
    /// - Returns: The file, if it has stayed in memory.
    func finish(header: [UInt8], payloadEnd: Int) async throws -> BufferedFile? {
        precondition(header.count <= Self.alignment)
        if hasDiscardedBytes {
            try await writeCurrent()
            try await tap?.finish(header: header)
            return nil
        }
        if let destination {
            return try await finishInMemory(header: header, payloadEnd: payloadEnd, destination)
        }
        let byteCount = byteCount
        let head = head
        (head ?? current).bytes.copyBytes(from: header)
        let rest = unalignedRest

        try await writeCurrent()
        writeGathered()
        try await tap?.finish(header: header)
        try await settleAll()
        let file = openFile
        try await workers.run { [isDurable] in
            file.setDirect(false)
            try file.writeAll(rest, at: byteCount - rest.count)
            if let head { try file.writeAll(UnsafeRawBufferPointer(head.bytes), at: 0) }
            try file.truncate(to: byteCount)
            if isDurable { try file.synchronizeData() }
        }
        return nil
    }

    private func finishInMemory(
        header: [UInt8], payloadEnd: Int, _ destination: BufferedFile.Destination
    ) async throws -> BufferedFile {
        // The tap may share that segment, but it never reads the header from there.
        (buffered.first?.segment ?? current).bytes.copyBytes(from: header)
        // A copy is not aligned, which only a file that is too large for the journal needs.
        let last =
            byteCount <= DiskJournal.fileByteLimit
            ? Self.contents(of: current, byteCount: filledByteCount)
            : ByteBuffer(sharing: current, byteCount: filledByteCount)
        if filledByteCount > 0 { try await tap?.append(last) }
        try await tap?.finish(header: header)
        let full = exchange(&buffered, with: []).map {
            ByteBuffer(sharing: $0.segment, byteCount: $0.byteCount)
        }
        return BufferedFile(full + [last], payloadEnd: payloadEnd, destination: destination) {
            [pool, count = full.count] in pool.buffered.release(count)
        }
    }

    /// Waits until no worker uses the file any more.
    func abandon() async {
        tap?.cancel()
        gathered = []
        // The file is about to be removed; whether its last writes failed does not matter.
        for write in inFlight { try? await write.value() }
        inFlight = []
        try? await flushing?.value
    }

    private func turnSegment() async throws {
        let spare = pool.acquireSpare()
        try await writeCurrent(holding: spare)
        while inFlight.first?.isDone == true { try await inFlight.removeFirst().value() }
        while inFlight.count > (spare == nil ? 0 : Self.inFlightLimit) {
            let start = ContinuousClock.now
            try await inFlight.removeFirst().value()
            stalls?.record(start ..< .now)
            if stalls?.isBottleneck == true { openFile.setDirect(false) }
        }
        current = pool.makeSegment()
    }

    /// Hands the whole units of the open segment to a worker. `current` must be replaced before more is appended.
    private func writeCurrent(holding spare: SegmentPool.Spare? = nil) async throws {
        guard filledByteCount > 0 else { return }
        var part = Part(segment: current, offset: writtenByteCount, byteCount: filledByteCount)
        if mayBufferSegment, pool.buffered.acquire() {
            buffered.append(part)
        } else if omitsFile {
            hasDiscardedBytes = true
            pool.buffered.release(exchange(&buffered, with: []).count)
        } else {
            try await createFileIfNeeded()
            let permit = gathered.count + 1 < pool.segmentsPerWrite ? pool.acquireBuffered() : nil
            part.spare = permit ?? spare
            gather(part)
            if permit == nil { writeGathered() }
        }
        writtenByteCount += exchange(&filledByteCount, with: 0)
        try await tap?.append(Self.contents(of: part.segment, byteCount: part.byteCount))
    }

    /// A spool that is expected to be long goes to its file at once. A reservation has a margin.
    private var mayBufferSegment: Bool {
        destination != nil && (stalls != nil || omitsFile) && !hasDiscardedBytes
            && buffered.count < Self.bufferedLimit
            && preallocationLimit <= (Self.bufferedLimit + 2) * SegmentPool.segmentByteCount
    }

    private func createFileIfNeeded() async throws {
        guard let create = destination?.create else { return }
        file = try await workers.run(create)
        destination = nil
        buffered.forEach(gather)
        try await settleAll()
        pool.buffered.release(exchange(&buffered, with: []).count)
    }

    private func gather(_ part: Part) {
        if part.offset == 0 && part.byteCount >= Self.alignment {
            let copy = AlignedBuffer(byteCount: Self.alignment)
            copy.base.copyMemory(from: part.segment.base, byteCount: Self.alignment)
            head = copy
        }
        gathered.append(part)
    }

    /// Only the last part of a file has bytes after its whole units.
    private func writeGathered() {
        let parts = exchange(&gathered, with: [])
        guard let first = parts.first, let last = parts.last else { return }
        let preallocation = nextPreallocation(upTo: last.offset + last.byteCount)
        let completion = workers.start { [file = openFile] in
            defer { for part in parts { part.spare?.release() } }
            if let preallocation { try file.preallocate(preallocation) }
            let runs = parts.map {
                UnsafeRawBufferPointer(
                    start: $0.segment.base, count: $0.byteCount / Self.alignment * Self.alignment)
            }
            try file.writeAll(runs: runs, at: first.offset)
        }
        inFlight.append(completion)
    }

    /// A mostly empty segment is copied. Queues count bytes, so a run of frequent checkpoints would
    /// otherwise retain any number of segments.
    private static func contents(of segment: AlignedBuffer, byteCount: Int) -> ByteBuffer {
        guard byteCount < segment.byteCount / 2 else {
            return ByteBuffer(sharing: segment, byteCount: byteCount)
        }
        return withExtendedLifetime(segment) {
            ByteBuffer(bytes: UnsafeRawBufferPointer(start: segment.base, count: byteCount))
        }
    }

    /// The run of disk space to ask for before writing up to `end`, unless it is there. A file of
    /// one segment needs none.
    private func nextPreallocation(upTo end: Int) -> Range<Int>? {
        guard end > SegmentPool.segmentByteCount, end > preallocatedByteCount else { return nil }
        let start = preallocatedByteCount
        preallocatedByteCount = max(
            end, min(end + Self.preallocationByteCount, preallocationLimit))
        return start..<preallocatedByteCount
    }

    private func settleAll() async throws {
        writeGathered()
        // Linux reports a write-back error to one fsync only, so a failed flush must fail the file.
        try await flushing?.value
        while !inFlight.isEmpty { try await inFlight.removeFirst().value() }
    }
}

/// What is to go on behind the skipped bytes is not as long as they say.
struct SegmentRestMismatch: Error, CustomStringConvertible {
    var description: String {
        "the length of a partial shard file does not match its blocks"
    }
}
