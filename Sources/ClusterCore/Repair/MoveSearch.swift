import Multiformats
import Pinset

/// Finds the next relocation or rebalancing move of each holder. A search that reaches its limit of
/// work continues with the next call, so that it never holds the state for long.
struct MoveSearch: Sendable {
    private var relocations = RelocationScan()
    private var balance = BalanceScan()
    /// Moves whose source file is still to be dropped.
    var arrived: [CopyMove] = []
    /// Whether another call may find jobs that the last one has not.
    var isInterrupted = false

    /// Each move changes the plan, so a holder gets one at a time.
    mutating func jobs(_ search: RepairSearch, avoiding avoided: Set<PeerID>, in state: PinsetState)
        -> [PeerID: [RepairJob]]
    {
        var search = search
        search.limit = 1
        var jobs: [PeerID: [RepairJob]] = relocations.next(search, avoiding: avoided, in: state)
            .mapValues { [.relocate($0)] }
        isInterrupted = relocations.isInterrupted
        search.holders.subtract(jobs.keys)
        arrived.removeAll { !state.isLeaving($0) }
        guard state.modes.contains(.balancing), !search.holders.isEmpty else { return jobs }
        for (holder, moves) in balance.next(search, after: arrived, in: state) {
            jobs[holder] = moves.map { .move($0) }
        }
        isInterrupted = isInterrupted || balance.isInterrupted
        return jobs
    }
}
