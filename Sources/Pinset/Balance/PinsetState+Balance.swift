import Multiformats
import ShardPlanner

/// One copy on its way from a full peer to an emptier one.
package struct CopyMove: Equatable, Sendable {
    package let shard: CID
    package let fileByteCount: Int
    package let from: PeerID
    package let to: PeerID
}

/// What it takes until peers are equally full.
package struct BalancePlan: Equatable, Sendable {
    /// In the order in which they are best made.
    package var moves: [CopyMove] = []
    /// Bytes that every way to the same evenness has to move.
    package var leastByteCount = 0
    /// What the weakest of the moved shards survives after its move; `nil` without moves.
    package var tolerance: Tolerance?
    /// Whether fragments of the moved shards may follow, because a plan moves one of each.
    package var hasFurtherRound = false
}

extension PinsetState {
    /// Peers whose shares of used space differ by less than this are as full as each other, so that copies do not
    /// move to and fro.
    static let balanceTolerance = 0.05

    /// Moves from the fullest peers to the emptiest ones, until all are as full as each other or no copy fits.
    /// Its work has no bound, so a daemon advances a `BalancePlanner` instead.
    ///
    /// - Parameters:
    ///   - limit: Most moves in the plan.
    ///   - arrived: Moves whose copies are made, while those that they are to replace are still there.
    package func balancePlan(limit: Int, after arrived: [CopyMove] = []) -> BalancePlan {
        var planner = BalancePlanner(self, moveLimit: limit, after: arrived)
        while !planner.isFinished { planner.advance(in: self) }
        return planner.plan
    }

    /// Whether a copy that was made elsewhere is still to go.
    package func isLeaving(_ move: CopyMove) -> Bool {
        shards[move.shard].map { hasSurplus($0) && $0.hasGoodCopy(on: move.from) } ?? false
    }

    /// Whether a planned move is still allowed. An outage or another move may have begun since.
    package func allows(_ move: CopyMove) -> Bool {
        guard let file = shards[move.shard] else { return false }
        return isSettled(placement(of: shard(of: file)))
            && tolerance(afterMoving: file, from: move.from, to: move.to) != nil
    }

    /// Whether shards have exactly their files, and none of those is offline, corrupt or draining.
    /// Otherwise a move would be judged by a part of the shard.
    func isSettled(_ placement: Placement) -> Bool {
        placement.isComplete && placement.files.allSatisfy { peers[$0.peer]?.isReliable == true }
    }

    /// - Returns: `nil` if the guard refuses the move.
    func tolerance(afterMoving file: ShardRecord, from source: PeerID, to target: PeerID)
        -> Tolerance?
    {
        guard let holder = peers[target] else { return nil }
        let shard = shard(of: file)
        let before = ListedFiles(of: shard, in: self)
        var copied = before
        copied.add(file, on: holder)
        let after = copied.removing { $0.isCopy(of: file, on: source) }.tolerances
        let releaseGuard = releaseGuard(for: shard)
        let isAllowed = [before, copied].allSatisfy {
            releaseGuard.allows($0.tolerances, toBecome: after)
        }
        return isAllowed ? after[0] : nil
    }
}
