import Foundation
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import NIOCore
import PosixIO
import ShardStorage
import Synchronization

/// An upload that is taken in here, with a journal from which another process can go on.
///
/// `@unchecked Sendable`: one task at a time uses it; `UploadResource` sees to that.
final class UploadEngine: @unchecked Sendable {
    /// Input between two checkpoints. One is saved while the next input arrives, so twice this
    /// amount can be unacknowledged.
    private static let checkpointByteCount = 32 << 20
    /// Records stay in memory until a checkpoint, and the nodes of a CAR are as large as their input.
    private static let checkpointRecordByteCount = 4 << 20
    /// Input that arrives this long after a checkpoint causes another.
    private static let checkpointInterval = Duration.seconds(5)

    let opening: UploadOpening
    private let content: any ResumableContent
    private let session: UploadSession
    private let journal: UploadJournal
    private let quota: JournalQuota
    private let workers: WorkerPool
    private let log: Logger
    private let acknowledged = Atomic<Int>(0)
    /// Bytes of the whole upload, once the client has said that.
    private(set) var length: Int?
    /// The length that another engine would know of.
    private var savedLength: Int?
    private var takenByteCount = 0
    /// Saves the latest checkpoint. It is unstructured because it starts deep inside the import;
    /// `append` awaits it before returning.
    private var saving: Task<Void, any Error>?

    /// - Parameter journal: New, or read to its end by `replay`.
    init(
        _ opening: UploadOpening, content: any ResumableContent, session: UploadSession,
        journal: UploadJournal, quota: JournalQuota, workers: WorkerPool, log: Logger
    ) {
        self.opening = opening
        self.content = content
        self.session = session
        self.journal = journal
        self.quota = quota
        if session.ownerWithQuota != nil { journal.wasteByteLimit = JournalQuota.wasteByteLimit }
        length = opening.length
        savedLength = opening.length
        self.workers = workers
        self.log = log
    }

    /// Bytes that are durable with all that goes on from them; anybody may ask.
    var offset: Int { acknowledged.load(ordering: .relaxed) }

    /// Comes to where the journal ends.
    func replay() async throws {
        var last: UploadCheckpoint?
        while let checkpoint = try await workers.run({ [journal] in try journal.next() }) {
            session.exchangeEnvelopeLog(with: checkpoint.envelopes)
            if session.hasBase {
                session.lostBaseShards = try Self.reading(of: checkpoint).lostBaseShards
            }
            try await content.replay(checkpoint.records)
            last = checkpoint
        }
        guard let last else { return }
        let reading = try Self.reading(of: last)
        try await session.resume(rest: last.rest, reuseChecksum: reading.reuseChecksum)
        try await content.resume(
            reading, tail: last.tail, contentByteCount: last.contentByteCount)
        length = reading.length
        savedLength = length
        takenByteCount = last.offset
        acknowledged.store(last.offset, ordering: .relaxed)
    }

    private static func reading(of checkpoint: UploadCheckpoint) throws -> BodyReading {
        try JSONDecoder().decode(BodyReading.self, from: Data(checkpoint.reader))
    }

    /// - Throws: When the client has said another length before, or sent more already.
    func announce(length: Int) throws {
        guard length >= offset else {
            throw UploadServiceError.lengthBelowOffset(length: length, offset: offset)
        }
        guard self.length == nil || self.length == length else {
            throw UploadServiceError.lengthChanged(from: self.length ?? 0, to: length)
        }
        self.length = length
    }

    /// Takes bytes until they end; all that came is acknowledged then.
    ///
    /// - Parameters:
    ///   - ended: Called after the body; tells whether it was whole.
    ///   - acknowledged: Told each offset that is acknowledged before the body has ended.
    /// - Throws: `UploadInterrupted` when the body was cut; after anything else this is of no more use.
    func append(
        _ body: UploadBody, ended: @Sendable () async throws -> Bool,
        acknowledged: @escaping @Sendable (Int) -> Void
    ) async throws {
        let interruption: (any Error)?
        let isWhole: Bool
        do {
            interruption = try await take(body, acknowledged: acknowledged)
            isWhole = try await ended()
            try await completeCheckpoint()
            // A length is said once.
            if takenByteCount > offset || length != savedLength {
                try await beginCheckpoint { _ in }
                try await completeCheckpoint()
            }
        } catch {
            // The first error is the one to report, but the journal must be idle by then.
            _ = await saving.take()?.result
            throw error
        }
        guard interruption == nil, isWhole else {
            throw UploadInterrupted(
                offset: offset, cause: interruption.map { "\($0)" } ?? "unexpected end of data")
        }
    }

    /// All bytes are here: makes the root visible.
    ///
    /// - Parameter wanted: What the client has found; anything else is not made visible.
    /// - Throws: `UploadInterrupted` when fewer bytes are here than were said to come.
    func finish(expecting wanted: CID? = nil) async throws -> UploadResult {
        guard !opening.holdsBase else { throw UploadServiceError.onlyHoldsBase(session.id) }
        // A client whose source breaks off may end its body as if that were all, as curl does.
        if let length, offset < length {
            throw UploadInterrupted(
                offset: offset, cause: "the declared length is \(length) bytes")
        }
        let result = try await session.commit(content, expecting: wanted)
        do {
            try await workers.run { [journal, offset] in try journal.close(offset: offset) }
        } catch {
            // The upload is complete all the same; a long journal tells its length as well.
            log.error(
                "cannot truncate the journal of a completed upload",
                metadata: ["upload": "\(session.id)", "error": "\(error)"])
        }
        return result
    }

    /// Any task may read it.
    var commitProgress: UploadStatus.Commit? { session.commitProgress.withLock { $0 } }

    /// Ends a stream with its acknowledged blocks. An incomplete last block is dropped.
    func sealStream() async throws { try await session.sealStream() }

    /// While it is set, input that takes long to unpack ends the append. Any task may call this.
    func setAwaited(_ isAwaited: Bool) { session.isAwaited.store(isAwaited, ordering: .relaxed) }

    /// Leaves the upload to another engine.
    func suspend() async {
        await content.abandon()
        await session.suspend()
    }

    /// Gives the upload up.
    ///
    /// - Parameter isRepeatable: The client can continue with the shards that this upload inherited.
    func abort(reason: String, isRepeatable: Bool = false) async {
        await content.abandon()
        guard isRepeatable else { return await session.abort(reason: reason) }
        await session.abortKeepingInheritance(reason: reason)
    }

    /// - Returns: The error that cut the body, if any.
    private func take(
        _ body: UploadBody, acknowledged: @escaping @Sendable (Int) -> Void
    ) async throws -> (any Error)? {
        var last = (offset: takenByteCount, time: ContinuousClock.now)
        while true {
            let piece: ByteBuffer
            do {
                guard let next = try await body.next() else { return nil }
                piece = next
            } catch {
                return error
            }
            takenByteCount += piece.readableBytes
            if let length, takenByteCount > length {
                throw UploadServiceError.lengthExceeded(length: length)
            }
            try await content.prepare()
            try await content.take(piece)
            let isSlow = last.time.duration(to: .now) >= Self.checkpointInterval
            let isFull =
                takenByteCount - last.offset >= Self.checkpointByteCount
                || content.unclaimedRecordByteCount >= Self.checkpointRecordByteCount
            guard isSlow || isFull else { continue }
            try await completeCheckpoint()
            try await beginCheckpoint(acknowledged)
            // Only further input advances a checkpoint, and a slow client may send none.
            if isSlow { try await completeCheckpoint() }
            last = (takenByteCount, .now)
        }
    }

    /// Starts a checkpoint at the present offset. The previous one must be complete.
    private func beginCheckpoint(_ report: @escaping @Sendable (Int) -> Void) async throws {
        let (offset, contentByteCount) = (takenByteCount, Int(content.contentByteCount))
        var reading = content.reading
        reading.length = length
        // Unowned, because this engine owns the content that keeps the closure.
        try await content.beginCheckpoint { [unowned self] imported in
            reading.reuseChecksum = session.reuseChecksum
            reading.lostBaseShards = session.lostBaseShards
            let (rest, synced) = try await session.checkpoint()
            saving = synced
            let checkpoint = UploadCheckpoint(
                offset: offset, contentByteCount: contentByteCount, records: imported.records,
                reader: Array(try JSONEncoder().encode(reading)), tail: imported.tail, rest: rest,
                envelopes: session.exchangeEnvelopeLog())
            try await quota.admit(journal.liveByteCount(after: checkpoint), for: session)
            savedLength = reading.length
            saving = Task { [self] in
                try await synced.value
                try await workers.run { [journal] in try journal.append(checkpoint) }
                acknowledged.store(offset, ordering: .relaxed)
                report(offset)
            }
        }
    }

    /// Waits until the checkpoint in progress, if any, is durable and acknowledged.
    private func completeCheckpoint() async throws {
        try await content.settleCheckpoint()
        try await saving.take()?.value
    }
}

/// The body of a request for an upload did not come whole. The upload goes on from what came.
package struct UploadInterrupted: Error, CustomStringConvertible {
    let offset: Int
    let cause: String

    package var description: String {
        "the request body was truncated (\(cause)); resume the upload from byte \(offset)"
    }
}
