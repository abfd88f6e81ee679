import AsyncSupport
import ClusterCore
import CoreMetrics
import Logging
import PeerRuntime
import Pinset
import Synchronization

/// Joins the concurrent requests to each draft into batches (RFC 0025).
///
/// A draft has one batch in progress on this peer, and the next one collects meanwhile. Batches run
/// in this worker's tasks, so no caller's cancellation affects another request.
package final class DraftWriter: BackgroundWorker {
    package let monitor = WorkerMonitor(name: "draft-writes")
    package let spares: SparePool
    private let reader: DraftReader
    /// Callers append while the serving tasks take. The lock is never held across a suspension.
    private let queue = Mutex(DraftQueue())
    private let routes = Mutex(WriteRoutes())
    private let activeDrafts = AsyncStream<DraftAddress>.makeStream()
    /// Each batch has the buffers of a shard file.
    private let batchSlots = AsyncSemaphore(limit: 16)

    init(reader: DraftReader) {
        self.reader = reader
        spares = SparePool(reader.peer, reader: reader.blocks)
    }

    private var peer: CommitEnvironment { reader.peer }

    /// Returns once the changes are durable, recorded and visible to linearizable reads.
    ///
    /// Cancellation withdraws a request only until its batch begins, so the caller may abort a
    /// sealed payload after any error.
    @discardableResult
    package func write(_ request: DraftRequest, to destination: EditDestination) async throws
        -> DraftWriteResult
    {
        try Task.checkCancellation()
        let address = DraftAddress(destination)
        let entry = DraftQueue.Entry(request: request, destination: destination)
        try updateQueue { queue in
            guard !queue.isClosed else { throw Self.stopping }
            if queue.append(entry, to: address) { activeDrafts.continuation.yield(address) }
        }
        return try await withTaskCancellationHandler {
            try await entry.result.value()
        } onCancel: {
            guard updateQueue({ $0.remove(entry, from: address) }) else { return }
            entry.result.resolve(.failure(CancellationError()))
        }
    }

    /// Like `write`, but outside any batch: the run goes into the open upload that has the files,
    /// which saves a second upload. After an error the caller aborts it.
    ///
    /// - Parameter changes: Must fail without the draft, and otherwise be the same and valid in every
    ///   view. They are not checked against concurrent writes.
    package func write(
        _ changes: DraftRequest.Changes, completing layer: LayerBuilder,
        to destination: EditDestination
    ) async throws {
        let entry = DraftQueue.Entry(request: DraftRequest(changes), destination: destination)
        let batch = DraftBatch(
            [entry.request], to: destination, reader: reader, spares: spares, into: layer)
        await respond(to: [entry], with: try await batch.run())
        _ = try await entry.result.value()
    }

    /// Reports what `write` would do now, and changes nothing.
    package func check(_ request: DraftRequest, in destination: EditDestination) async throws
        -> DraftWriteResult
    {
        let check = DraftCheck([request], in: DraftAddress(destination), reader: reader)
        _ = try await check.run(linearizable: true)
        return try check.results[0].get()
    }

    package func updateRoutes<Value: Sendable>(_ change: (inout WriteRoutes) -> Value) -> Value {
        routes.withLock { change(&$0) }
    }

    /// - Parameter sequence: The draft's last write must be this one.
    package func discard(_ draft: DraftID, ifSequence sequence: Int? = nil) async throws {
        try await peer.driver.perform(.catalog(.discardDraft(draft, ifSequence: sequence)))
        if !draft.isInternal { await peer.facts.record() }
    }

    package func run() async throws {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.spares.run() }
            for await address in activeDrafts.stream { group.addTask { await self.serve(address) } }
            for entry in updateQueue({ $0.close() }) {
                entry.result.resolve(.failure(Self.stopping))
            }
        }
        try Task.checkCancellation()
    }

    private static let pauseLimit = Duration.milliseconds(200)
    private static let stopping = LogError.closed(cause: "the daemon is stopping")

    private func serve(_ address: DraftAddress) async {
        await withDiscardingTaskGroup { responses in
            while let entries = updateQueue({ $0.takeBatch(of: address) }) {
                let start = ContinuousClock.now
                await commit(entries[...], &responses)
                await awaitClients(of: entries, at: address, atMost: .now - start)
            }
        }
    }

    /// Most clients send their next request after a response. If the next batch began now, they
    /// would alternate between two batches, each with all the commands and flushes of one.
    private func awaitClients(
        of batch: [DraftQueue.Entry], at address: DraftAddress, atMost limit: Duration
    ) async {
        guard let arrival = updateQueue({ $0.pause(address, after: batch) }) else { return }
        // Only cancellation throws, and the next batch reports that.
        try? await withTimeout(min(limit, Self.pauseLimit)) {
            try await arrival.value(ifCancelled: CancellationError())
        }
    }

    /// The next batch need not wait until this one is recorded, so `responses` does that.
    private func commit(
        _ entries: ArraySlice<DraftQueue.Entry>, _ responses: inout DiscardingTaskGroup
    ) async {
        guard let destination = entries.first?.destination else { return }
        do {
            let outcome = try await batchSlots.withUnits(1, for: destination.owner) {
                try await AuditActor.$current.withValue(Self.actors(of: entries)) {
                    try await WriteFence.$current.withValue(entries.flatMap(\.fences)) {
                        try await DraftBatch(
                            entries.map(\.request), to: destination, reader: reader, spares: spares
                        ).run()
                    }
                }
            }
            if outcome.wasOvertaken, let draft = destination.draftID {
                updateRoutes { $0.noteConflict(in: draft, at: .now) }
            }
            responses.addTask { await self.respond(to: entries, with: outcome) }
        } catch  where entries.count > 1 && Self.mayConcernOneRequest(error) {
            await commit(entries.prefix(entries.count / 2), &responses)
            await commit(entries.dropFirst(entries.count / 2), &responses)
        } catch {
            for entry in entries { entry.result.resolve(.failure(error)) }
        }
    }

    private func respond(to entries: ArraySlice<DraftQueue.Entry>, with outcome: DraftBatch.Outcome)
        async
    {
        var results = outcome.results
        if let upload = outcome.upload {
            let count = outcome.acceptedCount
            CoreMetrics.Counter(label: "ingestd_draft_batches_total").increment()
            CoreMetrics.Counter(label: "ingestd_draft_requests_total").increment(by: count)
            do {
                try await peer.recorder.recordWrite(of: upload)
                monitor.recordSuccess(count: count)
            } catch {
                monitor.recordFailure(error)
                results = results.map { $0.flatMap { _ in .failure(error) } }
            }
        }
        for (entry, result) in zip(entries, results) {
            entry.result.resolve(
                result.map { counts in
                    var written = counts
                    written.upload = outcome.upload
                    return written
                })
        }
    }

    private static func actors(of entries: ArraySlice<DraftQueue.Entry>) -> [AuditActor] {
        var seen: Set<AuditActor> = []
        return entries.flatMap(\.actors).filter { seen.insert($0).inserted }
    }

    /// Whether a part of the batch may succeed: it needs less space, or lacks a request that is late
    /// or whose payload is aborted or unreadable.
    private static func mayConcernOneRequest(_ error: any Error) -> Bool {
        switch error {
        case CommitError.quotaExceeded, CommitError.unreadable, LogError.refused(_, .late): true
        default: error is CommandRefused
        }
    }

    private func updateQueue<Value: Sendable>(_ change: (inout DraftQueue) throws -> Value) rethrows
        -> Value
    {
        try queue.withLock { queue in
            defer { monitor.setBacklog(queue.count) }
            return try change(&queue)
        }
    }
}
