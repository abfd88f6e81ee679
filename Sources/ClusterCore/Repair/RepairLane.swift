import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the repair actions of one holder.
struct RepairLane: Sendable {
    typealias Action = RepairWorkflow.Action
    typealias Event = RepairWorkflow.Event

    let environment: TransferEnvironment
    let transfers: RepairTransfers
    let scrubber: DiskScrubber
    let monitor: WorkerMonitor
    /// Waits until this many more bytes fit the holder's rate.
    let pace: @Sendable (Int) async throws -> Void

    /// - Returns: The answer to the last action, if it awaits one.
    func perform(_ actions: [Action]) async throws -> Event? {
        var answer: Event?
        for action in actions {
            do {
                answer = try await perform(action)
            } catch {
                try Task.checkCancellation()
                answer = .failed(TransferFailure(cause: error))
            }
        }
        return answer
    }

    private func perform(_ action: Action) async throws -> Event? {
        let driver = environment.driver
        switch action {
        case .catchUp: return try await driver.read(.linearizable) { _ in Event.done }
        case .begin:
            let upload = UploadID.random()
            environment.claims.uploadBegins(upload)
            return .began(upload)
        case .perform(let command): return .applied(try await driver.perform(command))
        case .settle(let command): return .applied(try await driver.settle(command))
        case .send(let copy, let target, let slot):
            return .stored(try await transfers.send(copy, to: target, slot))
        case .assemble(let slot): return .stored(try await transfers.assemble(slot))
        case .rebuild(let number, let sources, let slot):
            return .stored(try await transfers.rebuild(number, from: sources, slot))
        case .name(let position, let sources):
            let cid = try await transfers.name(position.number, from: sources)
            return .applied(
                try await driver.perform(.disk(.nameFragment(position, cid, by: environment.id))))
        case .decode(let sources, let slot):
            return .stored(try await transfers.decode(sources, slot))
        case .encode(let copy, let code, let targets, let slot):
            return .encoded(try await transfers.encode(copy, as: code, on: targets, slot))
        case .adopt(let copy, let generation, let slot):
            return .stored(try await transfers.adopt(copy, generation: generation, slot))
        case .inspect(let copy):
            return .verified(isIntact: try await scrubber.inspect(copy) == .whole)
        case .inspectKept(let copy, let description):
            return .verified(isIntact: try await scrubber.isIntact(unlisted: copy, description))
        case .verify(let sources):
            try await transfers.verify(sources)
            return .done
        case .pace(let byteCount):
            try await pace(byteCount)
            return .done
        case .end(let upload): environment.claims.uploadEnded(upload)
        case .suspect(let copy): environment.storage.store.noteSuspicion(of: copy)
        case .report(let report): report.record(in: monitor, log: environment.log)
        }
        return nil
    }
}
