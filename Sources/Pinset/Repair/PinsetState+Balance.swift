import Multiformats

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
}

extension PinsetState {
    /// Peers whose shares of used space differ by less than this are as full as each other, so that copies do not
    /// move to and fro.
    static let balanceTolerance = 0.05

    /// Moves from the fullest peers to the emptiest ones, until all are as full as each other or no copy fits.
    ///
    /// - Parameters:
    ///   - limit: Most moves in the plan.
    ///   - arrived: Moves whose copies are made, while those that they are to replace are still there.
    package func balancePlan(limit: Int, after arrived: [CopyMove] = []) -> BalancePlan {
        let able = holders.filter {
            $0.isReliable && $0.capacityByteCount > 0
        }
        var plan = BalancePlan()
        guard able.count > 1 else { return plan }
        plan.leastByteCount = leastByteCount(among: able)
        var planner = BalancePlanner(self, among: able, after: arrived)
        while plan.moves.count < limit, let move = planner.nextMove() { plan.moves.append(move) }
        return plan
    }

    /// The first moves of the plan whose files each holder has the first live copy of.
    package func movesToMake(
        _ search: RepairSearch, after arrived: [CopyMove] = []
    ) -> [PeerID: [CopyMove]] {
        // Others make theirs meanwhile, and the plan looks different then.
        let moves = balancePlan(limit: 100, after: arrived).moves
        return search.collect { holder in
            let own = moves.filter { move in
                !search.skips(move.shard, on: holder)
                    && shards[move.shard].flatMap { copier(of: $0) } == holder
            }
            return Array(own.prefix(search.limit))
        }
    }

    /// Whether a copy that was made elsewhere is still to go.
    package func isLeaving(_ move: CopyMove) -> Bool {
        shards[move.shard].map { hasSurplus($0) && $0.hasGoodCopy(on: move.from) } ?? false
    }

    /// Whoever is above the mean by more than the tolerance has to give the rest away.
    private func leastByteCount(among able: [PeerRecord]) -> Int {
        let used = able.reduce(0.0) { $0 + $1.fill * Double($1.capacityByteCount) }
        let mean = used / able.reduce(0.0) { $0 + Double($1.capacityByteCount) }
        return able.reduce(0) { sum, peer in
            let most = (mean + Self.balanceTolerance) * Double(peer.capacityByteCount)
            return sum + max(0, peer.usedByteCount + peer.reservedByteCount - Int(most))
        }
    }
}
