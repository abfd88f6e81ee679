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
    /// What is not acknowledged yet is at most this, beside what is on the wire,
    static let windowByteCount = 64 << 20
    /// and at most this old when the next bytes come.
    private static let windowDuration = Duration.seconds(5)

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
            try await content.replay(checkpoint.records)
            last = checkpoint
        }
        guard let last else { return }
        let reading = try JSONDecoder().decode(BodyReading.self, from: Data(last.reader))
        try await session.resume(rest: last.rest, reuseChecksum: reading.reuseChecksum)
        try await content.resume(
            reading, tail: last.tail, contentByteCount: last.contentByteCount)
        length = reading.length
        savedLength = length
        takenByteCount = last.offset
        acknowledged.store(last.offset, ordering: .relaxed)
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
        _ body: UploadBody, ended: @Sendable () async -> Bool, acknowledged: (Int) -> Void
    ) async throws {
        var interruption: (any Error)?
        var lastCheckpoint = ContinuousClock.now
        while true {
            let piece: ByteBuffer
            do {
                guard let next = try await body.next() else { break }
                piece = next
            } catch {
                interruption = error
                break
            }
            takenByteCount += piece.readableBytes
            if let length, takenByteCount > length {
                throw UploadServiceError.lengthExceeded(length: length)
            }
            try await content.prepare()
            try await content.take(piece)
            if takenByteCount - offset >= Self.windowByteCount
                || lastCheckpoint.duration(to: .now) >= Self.windowDuration
            {
                try await checkpoint()
                acknowledged(offset)
                lastCheckpoint = .now
            }
        }
        let isWhole = await ended()
        // A length is said once.
        if takenByteCount > offset || length != savedLength { try await checkpoint() }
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

    /// Leaves the upload to another engine.
    func suspend() async {
        await content.abandon()
        await session.suspend()
    }

    /// Gives the upload up.
    func abort(reason: String) async {
        await content.abandon()
        await session.abort(reason: reason)
    }

    private func checkpoint() async throws {
        let imported = try await content.checkpoint()
        let rest = try await session.checkpoint()
        var reading = content.reading
        reading.length = length
        reading.reuseChecksum = session.reuseChecksum
        let checkpoint = UploadCheckpoint(
            offset: takenByteCount, contentByteCount: Int(content.contentByteCount),
            records: imported.records, reader: Array(try JSONEncoder().encode(reading)),
            tail: imported.tail, rest: rest)
        try await quota.admit(journal.liveByteCount(after: checkpoint), for: session)
        try await workers.run { [journal] in try journal.append(checkpoint) }
        savedLength = reading.length
        acknowledged.store(takenByteCount, ordering: .relaxed)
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
