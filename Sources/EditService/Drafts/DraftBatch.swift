import ClusterCore
import CoreMetrics
import DatasetEditing
import Logging
import PeerRuntime
import Pinset
import ShardPlanner

/// Performs the actions of a `DraftWriteMachine` for one batch. One task uses it.
final class DraftBatch {
    struct Outcome: Sendable {
        /// One for each request.
        let results: [Result<DraftWriteResult, any Error>]
        /// The upload that became a write and has yet to be recorded.
        var upload: UploadID?
        var acceptedCount = 0
    }

    private let requests: [DraftRequest]
    private let destination: EditDestination
    private let reader: DraftReader
    private let check: DraftCheck
    /// The caller's open upload, which takes the place of a new one. The caller aborts it.
    private let given: LayerBuilder?
    private var isGivenSealed = false
    private var builder: LayerBuilder?

    init(
        _ requests: [DraftRequest], to destination: EditDestination, reader: DraftReader,
        into given: LayerBuilder? = nil
    ) {
        self.given = given
        self.requests = requests
        self.destination = destination
        self.reader = reader
        check = DraftCheck(requests, in: DraftAddress(destination), reader: reader)
    }

    private var peer: CommitEnvironment { reader.peer }

    func run() async throws -> Outcome {
        do {
            return try await drive()
        } catch {
            await builder?.abort(reason: "\(error)")
            throw (error as? Refusal).map(CommandRefused.init) ?? error
        }
    }

    private func drive() async throws -> Outcome {
        var machine = DraftWriteMachine(options: destination.options)
        var event = DraftWriteMachine.Event.start
        while true {
            let action: DraftWriteMachine.Action
            (machine, action) = try await peer.driver.read(.committed) { [machine, event] state in
                var next = machine
                let action = try next.step(event, in: state)
                return (next, action)
            }
            event = .done
            switch action {
            case .merge(let merge): try await help(with: merge)
            case .check: event = .checked(try await check.run(linearizable: false))
            case .write: event = .written(try await write())
            case .propose(let command): event = try await propose(command)
            case .abort:
                await builder?.abort(reason: "a concurrent write has changed the batch")
                builder = nil
            case .catchUp: try await peer.driver.read(.linearizable) { _ in }
            case .wait(let duration): try await Task.sleep(for: duration)
            case .acknowledge(let upload):
                return Outcome(
                    results: check.results, upload: upload, acceptedCount: check.accepted.count)
            case .respond: return Outcome(results: check.results)
            }
        }
    }

    private func help(with merge: DraftMerge) async throws {
        do {
            try await DraftMergeJob(merge, reader: reader).run()
        } catch {
            try Task.checkCancellation()
            peer.log.warning("cannot merge the writes of a draft", metadata: ["error": "\(error)"])
        }
    }

    private func write() async throws -> DraftCommit {
        let payloads = check.accepted.map { requests[$0].payload }
        let absorbed = payloads.compactMap(\.upload)
        let layer = try await openLayer(for: payloads)
        for case .blocks(let blocks) in payloads {
            for block in blocks { try await layer.append(block.cid, block.bytes) }
        }
        let run = try await check.writeRun { try await layer.append($0, $1) }
        let sealed = try await layer.seal(root: run.root)
        try await layer.writer.checkQuota()
        check.noteStored(sealed)
        var commit = DraftCommit(
            upload: sealed.upload, run: run.root, shardCount: sealed.shardCount,
            changeCount: run.changeCount, byteCount: run.fileByteCount,
            absorbed: absorbed, intent: destination.intent)
        commit.extendsDraft = given != nil
        return commit
    }

    private func openLayer(for payloads: [Payload]) async throws -> LayerBuilder {
        if let given {
            // Its run cannot be replaced.
            guard !isGivenSealed else { throw Refusal.catalog(.draftChanged) }
            isGivenSealed = true
            return given
        }
        var batch = destination
        batch.options.request?.isBatch = true
        batch.options.sources = payloads.compactMap(\.upload?.upload)
        batch.options.expectedByteCount =
            payloads.reduce(check.changeCount * DraftMerge.changeByteCount) {
                $0 + $1.memoryByteCount
            }
        var plan = batch.plan()
        plan.reservesOnOpening = true
        let layer = LayerBuilder(plan, peer: peer, reader: reader.blocks)
        try await layer.open()
        builder = layer
        return layer
    }

    private func propose(_ command: Command) async throws -> DraftWriteMachine.Event {
        guard let layer = given ?? builder else {
            preconditionFailure("a proposal follows a write")
        }
        do {
            try await layer.finish(with: command)
            builder = nil
            return .done
        } catch let error as CommandRefused {
            if error.refusal == .catalog(.draftChanged) {
                CoreMetrics.Counter(label: "ingestd_draft_conflicts_total").increment()
            }
            return .refused(error.refusal)
        }
    }
}
