import Multiformats

/// Finds the next moves of a rebalance, with a bounded amount of work in each call.
package struct BalanceScan: Sendable {
    /// Others make their moves meanwhile, and the plan looks different then.
    private static let moveLimit = 100

    /// The holders for which the calls since the last complete plan have found no move.
    private var stuck: Set<PeerID> = []
    /// Whether the next call will examine further holders.
    package private(set) var isInterrupted = false

    package init() {}

    /// The first moves of the plan whose files each holder has the first live copy of.
    ///
    /// - Parameter arrived: Moves whose sources are about to be dropped.
    package mutating func next(
        _ search: RepairSearch, after arrived: [CopyMove], in state: PinsetState
    ) -> [PeerID: [CopyMove]] {
        var planner = BalancePlanner(state, moveLimit: Self.moveLimit, after: arrived, stuck: stuck)
        planner.advance(in: state)
        isInterrupted = !planner.isFinished && planner.stuckHolders != stuck
        stuck = planner.isFinished ? [] : planner.stuckHolders
        let moves = Dictionary(grouping: planner.plan.moves) { move in
            state.shards[move.shard].flatMap { state.copier(of: $0) }
        }
        return search.collect { holder in
            let own = (moves[holder] ?? []).filter { !search.skips($0.shard, on: holder) }
            return Array(own.prefix(search.limit))
        }
    }
}
