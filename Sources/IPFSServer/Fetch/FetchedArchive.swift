import ImportPipeline
import Importer
import IngestAPI
import Multiformats
import NIOCore
import Synchronization
import UploadService

/// The live progress of a fetch, which its task writes while requests read it.
final class FetchProgress: Sendable {
    struct Value: Sendable {
        var blockCount = 0
        var byteCount = 0
        var retrying: String?
        /// When the job began to wait for the block that it needs next.
        var waitingSince: ContinuousClock.Instant?
    }

    let value = Mutex(Value())
}

/// The CAR that a fetch feeds to its upload.
///
/// `@unchecked Sendable`: one task at a time produces it, and `interrupt` only takes the lock.
final class FetchedArchive: @unchecked Sendable {
    private struct Production {
        var task: Task<ByteBuffer?, any Error>?
        var isInterrupted = false
    }

    private let root: CID
    private let walk: FetchWalk
    private let sources: FetchSources
    private let progress: FetchProgress
    private let production = Mutex(Production())
    private var totals = FetchProgress.Value()
    /// It omits the bytes that the upload already has. A checkpoint can fall inside a section.
    private var writer: CARWriter
    /// Why the CAR ended early. The upload reports only that it did.
    private(set) var failure: (any Error)?

    init(root: CID, offset: Int, walk: FetchWalk, sources: FetchSources, progress: FetchProgress) {
        self.root = root
        writer = CARWriter(from: offset)
        self.walk = walk
        self.sources = sources
        self.progress = progress
    }

    /// Advances past something that the upload's journal has recorded.
    func replay(_ record: ArchiveRecord) async throws {
        switch record {
        case .header: writer.writeHeader(roots: [root]) { _, _ in }
        case .block(let cid, let byteCount, let facts):
            try await skip(cid, byteCount: byteCount)
            try await walk.descend(to: facts.links)
        case .node(let cid, let bytes):
            try await skip(cid, byteCount: bytes.count)
            try await walk.descend(into: cid, bytes)
        }
    }

    /// The next bytes after `offset`; `nil` at the end.
    func next() async throws -> ByteBuffer? {
        // An upload reads its body in a task that is never cancelled.
        let task = Task { try await self.produce() }
        production.withLock { current in
            current.task = task
            if current.isInterrupted { task.cancel() }
        }
        do {
            return try await task.value
        } catch {
            failure = error
            throw error
        }
    }

    func interrupt() {
        production.withLock { current in
            current.isInterrupted = true
            current.task?.cancel()
        }
    }

    private func produce() async throws -> ByteBuffer? {
        if production.withLock({ $0.isInterrupted }) { throw CancellationError() }
        var piece = ByteBuffer()
        if writer.position == 0 {
            writer.writeHeader(roots: [root]) { bytes, _ in piece.writeBytes(bytes) }
        } else {
            guard let cid = try await walk.next() else { return nil }
            progress.value.withLock { $0.waitingSince = $0.waitingSince ?? .now }
            let block = try await sources.block(cid)
            try sources.prefetch(along: walk)
            try await walk.descend(into: cid, block)
            writer.writeSection(cid, block) { bytes, _ in piece.writeBytes(bytes) }
            count(byteCount: block.count)
        }
        return piece
    }

    private func skip(_ cid: CID, byteCount: Int) async throws {
        guard try await walk.next() == cid else {
            throw FetchError(
                .contentChanged, "the saved progress does not match the DAG; pin again")
        }
        writer.skipSection(cid, blockByteCount: byteCount)
        count(byteCount: byteCount)
    }

    private func count(byteCount: Int) {
        totals.blockCount += 1
        totals.byteCount += byteCount
        progress.value.withLock { [totals] in $0 = totals }
    }
}
