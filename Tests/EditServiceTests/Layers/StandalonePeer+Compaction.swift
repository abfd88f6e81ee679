import PeerRuntime
import Testing

@testable import ClusterCore

extension StandalonePeer {
    /// Runs one pass, and lets a test act before each action.
    func runCompaction(
        _ request: CompactionMachine.Request,
        before interleave: (CompactionMachine.Action) async throws -> Void
    ) async throws -> CompactionMachine {
        var machine = CompactionMachine(coordinator: peer.id)
        var event = CompactionMachine.Event.start(request)
        var round: CompactionRound?
        while let action = machine.step(event, in: try await state()).first {
            if case .measure(let shards, _, _) = action {
                round = CompactionRound(
                    shards: shards, reachable: nil, in: peer.commits, reader: reader,
                    budget: RepairBudget(bytesPerSecond: nil))
            }
            try await interleave(action)
            do {
                event = try await #require(round).perform(action)
            } catch CompactionError.outdated {
                event = .failed
            }
        }
        return machine
    }
}
