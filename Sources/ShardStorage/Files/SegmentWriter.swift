import PosixIO

import struct NIOCore.ByteBuffer

/// Appends bytes to a new file in long, aligned writes that workers perform while the next segment
/// fills. One task uses it.
///
/// The file is opened for direct I/O where the file system allows it: pages of the page cache are
/// costly to fill and nobody reads them soon. Only the header and the bytes after the last whole unit
/// of the alignment go through it: padding them would make the file system read that unit back in
/// order to cut the padding off.
final class SegmentWriter {
    /// Alignment of addresses, lengths and offsets that direct I/O asks for.
    static let alignment = 4096
    /// Disk space is asked for in runs of this length, so that a file is written into few extents
    /// whose blocks exist already.
    private static let preallocationByteCount = 32 << 20
    /// Writes of one file under way at once.
    private static let inFlightLimit = 3

    /// `nil` while what is in the file is counted.
    private var file: FileDescriptor?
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
    /// Acquired from the pool; one for each write that may overlap with filling `current`.
    private var spareCount = 0
    /// The file's first bytes, kept so that they can be written again with what is known only at the end.
    private var head: AlignedBuffer?
    /// Sees each segment while a worker writes it.
    var tap: (any ShardTap)?
    /// Set for a transient file.
    private var stalls: DiskStalls?

    init(file: FileDescriptor?, pool: SegmentPool, workers: WorkerPool) {
        self.file = file
        self.pool = pool
        self.workers = workers
        current = pool.makeSegment()
    }

    deinit { pool.spares.release(spareCount) }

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

    /// Whether `finish` synchronizes the file.
    var isDurable = true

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
        let rest = try await startNewSegment()
        try await flushing?.value
        let (writes, spares) = (exchange(&inFlight, with: []), exchange(&spareCount, with: 0))
        let synced = Task { [file = openFile, pool, workers] in
            var failure: (any Error)?
            for write in writes {
                do { try await write.value() } catch { failure = failure ?? error }
            }
            pool.spares.release(spares)
            if let failure { throw failure }
            try await workers.run { try file.synchronizeData() }
        }
        flushing = synced
        return (rest, synced)
    }

    /// Omits the final fsync, and continues in the page cache if the disk cannot keep up.
    func makeTransient() { (isDurable, stalls) = (false, DiskStalls(since: .now)) }

    /// Writes to the page cache and allocates no blocks, so that a short-lived file never reaches the disk.
    func avoidDisk() {
        openFile.setDirect(false)
        preallocatedByteCount = .max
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
    func finish(header: [UInt8]) async throws {
        precondition(header.count <= Self.alignment)
        let byteCount = byteCount
        let head = head
        (head ?? current).bytes.copyBytes(from: header)
        let rest = unalignedRest
        // It is read again for the journal, or deleted before it reaches the disk.
        if !isDurable, byteCount <= DiskJournal.fileByteLimit { openFile.setDirect(false) }
        try await writeCurrent()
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
    }

    /// Waits until no worker uses the file any more.
    func abandon() async {
        tap?.cancel()
        // The file is about to be removed; whether its last writes failed does not matter.
        for write in inFlight { try? await write.value() }
        inFlight = []
        try? await flushing?.value
    }

    private func turnSegment() async throws {
        try await writeCurrent()
        while inFlight.first?.isDone == true { try await inFlight.removeFirst().value() }
        if inFlight.count > spareCount {
            if spareCount < Self.inFlightLimit, pool.spares.acquire() {
                spareCount += 1
            } else {
                let start = ContinuousClock.now
                try await inFlight.removeFirst().value()
                stalls?.record(start ..< .now)
                if stalls?.isBottleneck == true { openFile.setDirect(false) }
            }
        }
        current = pool.makeSegment()
    }

    /// Hands the whole units of the open segment to a worker. `current` must be replaced before more is appended.
    private func writeCurrent() async throws {
        guard filledByteCount > 0 else { return }
        if writtenByteCount == 0 && filledByteCount >= Self.alignment {
            let copy = AlignedBuffer(byteCount: Self.alignment)
            copy.base.copyMemory(from: current.base, byteCount: Self.alignment)
            head = copy
        }
        let wholeByteCount = filledByteCount / Self.alignment * Self.alignment
        let (segment, offset, file) = (current, writtenByteCount, openFile)
        let preallocation = nextPreallocation(upTo: offset + filledByteCount)
        let completion = workers.start {
            if let preallocation { try file.preallocate(preallocation) }
            let bytes = UnsafeRawBufferPointer(start: segment.base, count: wholeByteCount)
            try file.writeAll(bytes, at: offset)
        }
        inFlight.append(completion)
        let byteCount = exchange(&filledByteCount, with: 0)
        writtenByteCount += byteCount
        try await tap?.append(Self.contents(of: segment, byteCount: byteCount))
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
        // Linux reports a write-back error to one fsync only, so a failed flush must fail the file.
        try await flushing?.value
        while !inFlight.isEmpty { try await inFlight.removeFirst().value() }
        pool.spares.release(exchange(&spareCount, with: 0))
    }
}

/// What is to go on behind the skipped bytes is not as long as they say.
struct SegmentRestMismatch: Error, CustomStringConvertible {
    var description: String {
        "the length of a partial shard file does not match its blocks"
    }
}
