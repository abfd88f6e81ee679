import ClusterCore
import CoreMetrics
import DatasetEditing
import Logging
import PeerRuntime
import Pinset
import ShardPlanner

/// Stores one batch of requests, or parts of a multipart upload, as a write of its draft.
///
/// These are the steps of a PUT, whose body is already hashed. All requests of a batch share them.
///
///     Step                      Where                   Cost
///     1. Check for conflicts    DraftCheck.run          Reads of cached runs
///     2. Open an upload         openLayer               None with a spare upload, else 1 command
///     3. Store files and run    write                   1 durable file on each holder of the shard
///     4. Seal, write the draft  write                   1 command, which also opens the next spare
///     5. Record it and respond  DraftWriter.respond     1 durable root record on this peer
///
/// Step 4 takes a second command, in `propose`, after a concurrent write
/// through another peer, and close to a quota. A layer with more than one shard or 256 blocks also
/// stores an index. A part has done step 2, and stored its file, while its body arrived.
///
/// `DraftWriteMachine` decides what is repeated. One task uses the batch.
final class DraftBatch {
    struct Outcome: Sendable {
        /// One for each request.
        let results: [Result<DraftWriteResult, any Error>]
        /// The upload that became a write and has yet to be recorded.
        var upload: UploadID?
        var acceptedCount = 0
        /// Another peer has written to the draft meanwhile.
        var wasOvertaken = false
    }

    private let requests: [DraftRequest]
    private let destination: EditDestination
    private let reader: DraftReader
    private let spares: SparePool
    private let check: DraftCheck
    /// The caller's open upload, which takes the place of a new one. The caller aborts it.
    private let given: LayerBuilder?
    private var isGivenSealed = false
    private var builder: LayerBuilder?

    init(
        _ requests: [DraftRequest], to destination: EditDestination, reader: DraftReader,
        spares: SparePool, into given: LayerBuilder? = nil
    ) {
        self.given = given
        self.requests = requests
        self.destination = destination
        self.reader = reader
        self.spares = spares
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
        var positions: [DraftPosition] = []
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
            case .check:
                let result = try await check.run(linearizable: false)
                positions.append(result.position)
                event = .checked(result)
            case .write: event = try await write(for: machine)
            case .propose(let command): event = try await propose(command)
            case .abort:
                await builder?.abort(reason: "a concurrent write has changed the batch")
                builder = nil
            case .catchUp: try await peer.driver.read(.linearizable) { _ in }
            case .wait(let duration): try await Task.sleep(for: duration)
            case .acknowledge(let upload):
                return Outcome(
                    results: check.results, upload: upload, acceptedCount: check.accepted.count,
                    wasOvertaken: zip(positions, positions.dropFirst()).contains {
                        $0.version == $1.version && $0.sequence < $1.sequence
                    })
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

    private func write(for machine: DraftWriteMachine) async throws -> DraftWriteMachine.Event {
        let payloads = check.accepted.map { requests[$0].payload }
        let absorbed = payloads.compactMap(\.upload)
        let layer = try await openLayer(for: payloads)
        for case .blocks(let blocks) in payloads {
            for block in blocks { try await layer.append(block.cid, block.bytes) }
        }
        let run = try await check.writeRun { try await layer.append($0, $1) }
        try await layer.writer.flush()
        var commit = DraftCommit(
            upload: layer.id, run: run.root, shardCount: layer.writer.shardCount,
            changeCount: run.changeCount, byteCount: run.fileByteCount,
            absorbed: absorbed, intent: destination.intent)
        commit.extendsDraft = given != nil
        commit.keyed = check.keyed
        let sealed = try await layer.seal(
            root: run.root, attempting: machine.completion(of: commit))
        if layer.writer.isCompleted {
            builder = nil
            return .completed(layer.id)
        }
        try await layer.writer.checkQuota()
        check.noteStored(sealed)
        commit.shardCount = sealed.shardCount
        return .written(commit)
    }

    private func openLayer(for payloads: [Payload]) async throws -> LayerBuilder {
        if let given {
            // Its run cannot be replaced.
            guard !isGivenSealed else { throw Refusal.catalog(.draftChanged) }
            isGivenSealed = true
            return given
        }
        var batch = destination
        batch.options.request?.isUnlisted = true
        batch.options.sources = payloads.compactMap(\.upload?.upload)
        batch.options.expectedByteCount =
            payloads.reduce(check.changeCount * DraftMerge.changeByteCount) {
                $0 + $1.memoryByteCount
            }
        let layer = try await spares.openLayer(batch.plan())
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
