import ClusterCore
import Multiformats
import Pinset
import ShardPlanner

/// Performs the actions of `DraftWriteMachine`, and the merges that `DraftMerge` selects.
final class SimulatedDrafts: Adapter {
    private struct Entry {
        let request: EditRequest
        let options: UploadOptions
        let payload: SealedUpload?
        /// Whether the request was accepted.
        let result = TaskScope.Pending<Bool>()
    }

    /// Low, so that writers merge too.
    private static let crowdedWriteCount = 10

    unowned let daemon: SimulatedDaemon
    /// `nil` while no task serves the draft.
    private var queue: [Entry]?
    private var writer: SimulatedWriter?
    private var spares = SpareUploads()

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    private var dataset: EditedDataset { world.edits.dataset }

    func start() {
        guard world.scenario.usesDrafts else { return }
        tasks.every(2000, "expire spare uploads") { [self] in
            let live = daemon.liveUploads
            for id in spares.expire(at: .milliseconds(world.now), isLive: live.contains) {
                if peer.state.upload(id)?.isOpen == true { world.count(.expiredSpare) }
                daemon.unregister(id)
            }
        }
        tasks.every(6000, "merge drafts") { [self] in
            guard CompactionMachine.isResponsible(peer.id, in: peer.state) else { return }
            let due = DraftMerge.due(in: peer.state.allDrafts, of: peer.state, at: peer.wallClock)
            for merge in due { try await run(merge) }
        }
    }

    /// Like `SparePool`.
    func adapt(_ given: CommitMachine.Plan) -> CommitMachine.Plan {
        let plan = spares.adapt(
            given, successor: world.makeUploadID(), in: peer.state, at: .milliseconds(world.now))
        if let successor = plan.successor { daemon.liveUploads.insert(successor.id) }
        if plan.isSpare { world.count(.usedSpare) }
        return plan
    }

    /// - Returns: `false` if the request's condition does not hold.
    func write(_ request: EditRequest) async throws -> Bool {
        var isRejected = false
        let options = try daemon.edits.options(
            draft: EditedDataset.draft, requesting: request.redundancy)
        let result = try await attempt {
            try await daemon.edits.withPayload(of: request, options) { payload in
                let entry = Entry(request: request, options: options, payload: payload)
                if queue == nil { tasks.spawn { try await self.serve() } }
                queue = (queue ?? []) + [entry]
                isRejected = try await !tasks.wait(for: entry.result).get()
                if isRejected { throw Failure.rejected("the condition does not hold") }
            }
        }
        if !isRejected { try result.get() }
        return !isRejected
    }

    /// Adds an empty run to an internal draft.
    func write(toInternalDraft name: String) async throws {
        let run = dataset.dag(ofRun: [:])
        let layer = SimulatedWriter(options: try daemon.edits.options(draft: name), in: daemon)
        try await layer.abortingOnFailure {
            try await layer.request(.open)
            try await layer.append(run.node)
            try await layer.seal()
            let commit = DraftCommit(
                upload: layer.upload, run: run.root, shardCount: 1, changeCount: 0, byteCount: 0)
            try await layer.request(.finish(.catalog(.writeDraft(commit, after: nil))))
        }
        try await record(layer.upload)
        world.count(.internalWrite)
    }

    // MARK: Batches

    private func serve() async throws {
        while let waiting = queue, let first = waiting.first {
            let batch = waiting.filter { $0.options == first.options }
            queue = waiting.filter { $0.options != first.options }
            let accepted = try await attempt { try await commit(batch) }
            try await writer?.abort()
            writer = nil
            for (number, entry) in batch.enumerated() {
                entry.result.resolve(accepted.map { $0.contains(number) })
            }
        }
        queue = nil
    }

    /// - Returns: The numbers of the accepted requests.
    private func commit(_ batch: [Entry]) async throws -> [Int] {
        let options = batch[0].options
        var machine = DraftWriteMachine(options: options, crowdedWriteCount: Self.crowdedWriteCount)
        var (event, accepted) = (DraftWriteMachine.Event.start, [Int]())
        while true {
            let action = try machine.step(event, in: peer.state)
            trace("draft", event, [action])
            event = .done
            switch world.mistake?.alter(action) ?? action {
            case .merge(let merge):
                if case .success = try await attempt({ try await run(merge) }) {
                    world.count(.mergeByWriter)
                }
            case .check:
                let result = check(batch.map(\.request))
                (event, accepted) = (.checked(result), result.accepted)
                try await tasks.sleep(world.random(0...50), "read runs")
            case .write:
                event = try await store(accepted.map { batch[$0] }, with: options, for: machine)
            case .propose(let command): event = try await propose(command)
            case .abort:
                world.count(.rewrittenBatch)
                try await writer?.abort()
                writer = nil
            case .catchUp: try await daemon.catchUp()
            case .wait(let delay): try await tasks.sleep(delay.inMilliseconds, "draft is full")
            case .acknowledge(let upload):
                try await record(upload)
                if options.request?.deferred != nil { world.count(.deferredPolicy) }
                if accepted.count > 1 { world.count(.sharedBatch) }
                return accepted
            case .respond: return accepted
            }
        }
    }

    private func check(_ requests: [EditRequest]) -> DraftWriteMachine.Check {
        var (view, accepted) = (dataset.view(in: peer.state), [Int]())
        for (number, request) in requests.enumerated() where request.isAllowed(in: view) {
            view = view.applying(request.changes)
            accepted.append(number)
        }
        let position = peer.state.draftPosition(
            of: EditedDataset.draft, dataset: EditedDataset.name, owner: nil)
        return DraftWriteMachine.Check(position: position, accepted: accepted, run: nil)
    }

    private func store(
        _ entries: [Entry], with given: UploadOptions, for machine: DraftWriteMachine
    ) async throws -> DraftWriteMachine.Event {
        let changes = entries.map(\.request.changes).combined
        let (run, absorbed) = (dataset.dag(ofRun: changes), entries.compactMap(\.payload))
        let blocks =
            entries.filter { $0.payload == nil }.compactMap(\.request.change.file).distinct + [
                run.node
            ]
        var options = given
        options.request?.isUnlisted = true
        (options.sources, options.expectedByteCount) = (absorbed.map(\.upload), blocks.byteCount)
        let plan = adapt(CommitMachine.Plan(upload: world.makeUploadID(), options: options))
        let layer = SimulatedWriter(plan, in: daemon)
        writer = layer
        world.edits.requests[layer.upload] = entries.map(\.request)
        try await layer.request(.open)
        for block in blocks { try await layer.append(block) }
        let commit = DraftCommit(
            upload: layer.upload, run: run.root, shardCount: 1, changeCount: changes.count,
            byteCount: run.blocks.byteCount, absorbed: absorbed)
        let completion = machine.completion(of: commit)
        try await layer.seal(attempting: world.mistake?.alter(completion) ?? completion)
        guard layer.machine.isCompleted else { return .written(commit) }
        writer = nil
        world.count(.writeWithSeal)
        return .completed(layer.upload)
    }

    private func propose(_ command: Command) async throws -> DraftWriteMachine.Event {
        let result = try await attempt { try await writer?.request(.finish(command)) }
        if case .failure(.refused(let refusal)) = result {
            if refusal == .catalog(.draftChanged) { world.count(.draftConflict) }
            return .refused(refusal)
        }
        _ = try result.get()
        writer = nil
        return .done
    }

    private func record(_ upload: UploadID) async throws {
        try await daemon.disk("write a root record", needsSpace: true)
        guard peer.state.needsRecord(upload) else { return }
        peer.disk.rootRecords[upload] = peer.state.layer(upload)?.root
    }

    // MARK: Merges

    private func run(_ merge: DraftMerge) async throws {
        let changes = dataset.changes(of: merge.writes)
        let run = dataset.dag(ofRun: changes)
        let files = Array(run.blocks.dropLast(world.mistake == .draftMergeOmitsFile ? 2 : 1))
        let layer = SimulatedWriter(options: merge.options(coordinator: peer.id), in: daemon)
        try await layer.abortingOnFailure {
            try await layer.request(.open)
            try await layer.append(run.node)
            try await daemon.edits.seal(
                layer, taking: files, copyingShardsUpTo: merge.copiedShardByteCount)
            let commit = DraftCommit(
                upload: layer.upload, run: run.root, shardCount: layer.machine.shards.count,
                changeCount: changes.count, byteCount: run.blocks.byteCount)
            try await layer.request(.finish(.catalog(.mergeDraft(merge.draft, commit))))
        }
    }
}
