import AsyncSupport
import Foundation
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// One upload that is taken in by this peer, request after request.
///
/// A request ends the one before it, which its client has given up: connections break without a word.
package actor UploadResource {
    package nonisolated let id: UploadID
    private let maker: UploadMaker
    private var engine: UploadEngine?
    private let lock = AsyncLock()
    /// Requests that hold the lock or wait for it.
    private var userCount = 0
    private var isBusy: Bool { userCount > 0 }
    /// Ends what is under way.
    private var interrupt: (@Sendable () -> Void)?
    private(set) var lastUse = ContinuousClock.now

    init(id: UploadID, maker: UploadMaker, engine: UploadEngine? = nil) {
        self.id = id
        self.maker = maker
        self.engine = engine
    }

    /// Where the upload stands.
    package struct Progress: Sendable {
        package var offset: Int
        package var length: Int?
        /// What its client has said of it.
        package var metadata: String?

        package init(offset: Int, length: Int?, metadata: String?) {
            self.offset = offset
            self.length = length
            self.metadata = metadata
        }
    }

    /// What a request that appends is to this peer, besides its body.
    package struct Sender: Sendable {
        /// Takes a place among the uploads under way.
        let admit: @Sendable () throws -> UploadSlot?
        /// The body is wanted.
        let accept: @Sendable () -> Void
        /// Told after the body, whether it was that, and was not cut.
        let wasWhole: @Sendable () async throws -> Bool
        /// Told offsets while the body goes on.
        let acknowledged: @Sendable (Int) -> Void
        /// Ends the body.
        let interrupt: @Sendable () -> Void

        package init(
            admit: @escaping @Sendable () throws -> UploadSlot?,
            accept: @escaping @Sendable () -> Void,
            wasWhole: @escaping @Sendable () async throws -> Bool,
            acknowledged: @escaping @Sendable (Int) -> Void,
            interrupt: @escaping @Sendable () -> Void
        ) {
            self.admit = admit
            self.accept = accept
            self.wasWhole = wasWhole
            self.acknowledged = acknowledged
            self.interrupt = interrupt
        }
    }

    /// Waits for its turn; an append under way is ended first, and what it got is acknowledged.
    ///
    /// - Parameter endsAtLength: An upload whose bytes are all here is complete: nobody will say so.
    /// - Returns: Where the upload stands, and its root if it has become complete.
    package func progress(
        endsAtLength: Bool
    ) async throws -> (progress: Progress, root: UploadResult?) {
        try await exclusively {
            // Whoever only asks needs nothing of what is there to go on.
            if engine == nil, let told = try? await maker.progress(of: id),
                !endsAtLength || told.length != told.offset
            {
                return (told, nil)
            }
            let engine = try await loaded()
            engine.setAwaited(false)
            let isEnd =
                endsAtLength && engine.length == engine.offset && engine.opening.leader == nil
            let task = Task { isEnd ? try await engine.finish() : nil }
            let root = try await root(of: task)
            return (progress(of: engine), root)
        }
    }

    private func progress(of engine: UploadEngine) -> Progress {
        Progress(offset: engine.offset, length: engine.length, metadata: engine.opening.metadata)
    }

    /// Appends a body at an offset.
    ///
    /// - Parameters:
    ///   - offset: Where the client believes the upload to stand.
    ///   - byteCount: Length of the body, where it is known.
    ///   - length: That of the whole upload, where it is said now.
    ///   - isLast: Nothing follows; the root is made visible, or the stream is sealed.
    ///   - endsAtLength: So it is when all bytes are here.
    ///   - wantedRoot: What has to come out of them; nothing else is made visible.
    /// - Returns: Where the upload stands now, and its root if it is complete.
    package func append(
        _ body: UploadBody, at offset: Int, byteCount: Int?, length: Int?, isLast: Bool,
        endsAtLength: Bool, wantedRoot: CID?, from sender: Sender
    ) async throws -> (progress: Progress, root: UploadResult?) {
        try await exclusively {
            // The request before has given its own back.
            let slot = try sender.admit()
            defer { withExtendedLifetime(slot) {} }
            let engine = try await loaded()
            guard engine.offset == offset else {
                throw UploadServiceError.offsetMismatch(expected: engine.offset, provided: offset)
            }
            // Of a body that says how long it is, nothing is taken; any other ends the upload when it is too long.
            if let length = length ?? engine.length, byteCount ?? 0 > length - offset {
                throw UploadServiceError.requestTooLong(
                    length: length, offset: offset, byteCount: byteCount ?? 0)
            }
            if let length { try engine.announce(length: length) }
            sender.accept()
            engine.setAwaited(false)
            let end = { @Sendable in
                engine.setAwaited(true)
                sender.interrupt()
            }
            interrupt = end
            // Those who came before there was anything to end.
            if userCount > 1 { end() }
            nonisolated(unsafe) let body = body
            let task = Task {
                defer { bodyEnded() }
                try await engine.append(
                    body,
                    ended: {
                        await self.bodyEnded()
                        return try await sender.wasWhole()
                    }, acknowledged: sender.acknowledged)
                let isEnd = isLast || endsAtLength && engine.length == engine.offset
                guard isEnd else { return UploadResult?.none }
                guard engine.opening.leader != nil else {
                    return try await engine.finish(expecting: wantedRoot)
                }
                try await engine.sealStream()
                self.engine = nil
                try await maker.forget(id)
                return nil
            }
            let root = try await root(of: task, ifCancelled: end)
            return (progress(of: engine), root)
        }
    }

    /// Whoever comes now waits for the root.
    private func bodyEnded() { interrupt = nil }

    /// Waits for what is done to the engine, in a task of its own: it is not to be cancelled in the middle.
    ///
    /// - Parameter end: Ends it early, when the daemon does not wait any more.
    /// - Returns: The root, if there is one now; the engine is of no more use then.
    private func root(
        of task: Task<UploadResult?, any Error>,
        ifCancelled end: @escaping @Sendable () -> Void = {}
    ) async throws -> UploadResult? {
        do {
            let root = try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                end()
            }
            if root != nil { engine = nil }
            return root
        } catch {
            await giveUp(after: error)
            throw error
        }
    }

    /// Aborts the upload.
    package func abort(reason: String) async throws {
        try await exclusively {
            if let engine {
                await engine.abort(reason: reason)
            } else {
                try await maker.abort(id, reason: reason)
            }
            engine = nil
            try await maker.forget(id)
        }
    }

    /// Frees the memory of an upload that nobody uses now.
    func unload() async {
        guard !isBusy else { return }
        userCount += 1
        await lock.lockIgnoringCancellation()
        let engine = engine
        self.engine = nil
        await engine?.suspend()
        leave()
    }

    /// Bytes that are acknowledged, while that is known without reading the journal.
    var offset: Int? { engine?.offset }

    var commitProgress: UploadStatus.Commit? { engine?.commitProgress }

    /// How long the upload has been in memory without being used; `nil` when it is neither.
    var idleTime: Duration? {
        isBusy || engine == nil ? nil : lastUse.duration(to: .now)
    }

    var isInMemory: Bool { isBusy || engine != nil }

    // MARK: - Turns

    private func exclusively<Result: Sendable>(
        _ body: () async throws -> Result
    ) async throws -> Result {
        interrupt?()
        userCount += 1
        await lock.lockIgnoringCancellation()
        defer { leave() }
        return try await body()
    }

    private func leave() {
        userCount -= 1
        lastUse = .now
        lock.unlock()
    }

    private func loaded() async throws -> UploadEngine {
        if let engine { return engine }
        do {
            return try await load()
        } catch  where Resumability.isDataLost(after: error) {
            // Unless this peer's state only is behind.
            try await maker.checkLog()
        }
        do {
            return try await load()
        } catch  where Resumability.isDataLost(after: error) {
            // The journal itself may be what is lost.
            let isExpected = (try? await maker.opening(of: id))?.isRepeatable == true
            let reason =
                isExpected
                ? "the stream was interrupted before its last shard was stored"
                : "the data needed to resume is lost: \(error)"
            maker.log.log(
                level: isExpected ? .notice : .error, "cannot resume upload; aborting it",
                metadata: ["upload": "\(id)", "error": "\(reason)"])
            try await maker.abandon(id, reason: reason)
            try await maker.forget(id)
            throw UploadServiceError.resumeDataLost(reason: reason)
        }
    }

    private func load() async throws -> UploadEngine {
        let engine = try await maker.load(id)
        self.engine = engine
        return engine
    }

    /// What is wrong with the bytes stays wrong, and what was lost of them is; after anything else the upload goes on from
    /// its journal.
    private func giveUp(after error: any Error) async {
        guard let engine else { return }
        if error is UploadInterrupted { return }
        self.engine = nil
        guard Resumability.isPermanent(error) else { return await engine.suspend() }
        await engine.abort(reason: "\(error)", isRepeatable: Resumability.isBlockMissing(error))
        do {
            try await maker.forget(id)
        } catch {
            maker.log.error(
                "cannot remove an upload journal; it will be removed at the next start",
                metadata: ["upload": "\(id)", "error": "\(error)"])
        }
    }
}
