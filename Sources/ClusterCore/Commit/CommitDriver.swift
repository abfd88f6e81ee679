import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Performs the actions of a `CommitMachine`. One task uses it.
final class CommitDriver {
    let machine: MachineCell<CommitMachine>
    let files: UploadFiles
    private let upload: UploadID
    private let peer: CommitEnvironment
    private let log: Logger

    init(_ plan: CommitMachine.Plan, in environment: CommitEnvironment, log: Logger) {
        machine = MachineCell(
            CommitMachine(
                plan,
                removedDataFactor: environment.removedDataFactor))
        files = UploadFiles(plan, in: environment)
        upload = plan.upload
        peer = environment
        self.log = log
    }

    /// Runs a request to completion.
    func run(_ request: CommitMachine.Event) async throws {
        var event = request
        repeat {
            let actions = try await machine.step(on: peer.driver) { [event] machine, state in
                try machine.step(event, in: state, at: .wallClock())
            }
            for action in actions { try await perform(action) }
            event = .done
        } while machine.read(\.isBusy)
    }

    func cleanUp(_ steps: [CommitMachine.CleanUp]) async {
        for step in steps { await cleanUp(step) }
    }

    private func perform(_ action: CommitMachine.Action) async throws {
        switch action {
        case .register: peer.claims.uploadBegins(upload)
        case .perform(let command): try await peer.driver.perform(command)
        case .settle(let command): try await peer.driver.settle(command)
        case .catchUp: _ = await peer.driver.catchUp(within: .seconds(2))
        case .synchronizeClock: try await peer.clock.synchronizeClusterTime()
        case .wait(let duration): try await Task.sleep(for: duration)
        case .startWriter(let number, let mode):
            let mayOmitSpool = machine.read { $0.openShard?.mayOmitSpool == true }
            try await files.start(number: number, mode: mode, mayOmitSpool: mayOmitSpool)
        case .reserveSpool(_, let request): try await files.reserveSpool(request)
        case .closeFile(_, let shard): try await files.close(as: shard)
        case .deliver(let number, let sequel): files.deliver(number: number, then: sequel)
        case .awaitDelivery(let number): try await files.awaitDelivery(number: number)
        case .writeRootRecord(let record): try await peer.storage.roots.write(record)
        case .requireRecord(let root): try await peer.recorder.record(root)
        case .cleanUp(let step): await cleanUp(step)
        }
    }

    private func cleanUp(_ step: CommitMachine.CleanUp) async {
        let (store, workers) = (peer.storage.store, peer.storage.workers)
        switch step {
        case .makeReadable(let replicas):
            await attempt("cannot index the committed blocks; retrying in the background") {
                let damage = try await workers.run { try store.makeReadable(replicas) }
                for error in damage { log.error("\(error)") }
            }
        case .stopWriting: await files.stop()
        case .recordAbort(let reason):
            await attempt(
                "cannot record the aborted upload in the log; retrying in the background",
                level: .warning
            ) {
                do {
                    try await peer.driver.perform(.abortUpload(upload, reason: reason))
                } catch let refused as CommandRefused {
                    // The state aborts the uploads of an import that ends.
                    guard case .uploadEnded(_, committed: false) = refused.refusal else {
                        throw refused
                    }
                }
            }
        case .releaseClaims:
            for replica in files.takeClaims().values {
                await attempt("cannot remove a shard file; it will be removed at the next start") {
                    try await peer.claims.releaseClaim(replica)
                }
            }
        case .leaveClaims:
            for (number, replica) in files.takeClaims() {
                peer.claims.leave(replica, of: upload, number: number)
            }
        case .removeStaging:
            let name = upload.description
            await attempt("cannot remove staging files; they will be removed at the next start") {
                try await workers.run { try store.staging.remove(upload: name) }
            }
        case .unregister: peer.claims.uploadEnded(upload)
        }
    }

    private func attempt(
        _ failure: Logger.Message, level: Logger.Level = .error, _ body: () async throws -> Void
    ) async {
        do {
            try await body()
        } catch {
            log.log(level: level, failure, metadata: ["upload": "\(upload)", "error": "\(error)"])
        }
    }
}
