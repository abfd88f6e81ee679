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

    /// Most copies of a peer that a plan chooses from: the state answers nobody else meanwhile.
    private static let choiceCount = 10_000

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
        var balance = Balance(able)
        for move in arrived { balance.leave(move) }
        while plan.moves.count < limit, let move = nextMove(&balance) {
            plan.moves.append(move)
            // Two fragments of one shard could be sent to the same host, so only one of them moves.
            let shard = shards[move.shard]?.fragmentOf.flatMap { shards[$0.shard] }
            balance.make(move, settling: shard?.codings.flatMap(\.fragments) ?? [move.shard])
        }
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

    private func nextMove(_ balance: inout Balance) -> CopyMove? {
        let order = balance.fullestFirst
        for from in order {
            for to in order.reversed() {
                guard balance.fill(from) - balance.fill(to) > Self.balanceTolerance else { break }
                if let move = move(from: from, to: to, &balance) { return move }
            }
        }
        return nil
    }

    /// The largest copy whose move leaves the first peer no emptier than the other one.
    private func move(from: PeerID, to: PeerID, _ balance: inout Balance) -> CopyMove? {
        let copies = balance.copies(on: from) {
            let groups = placements.groups(on: from)
            let share = max(1, Self.choiceCount / max(1, groups.count))
            var files: [CID] = []
            for group in groups {
                forEachFile(on: from, in: group, shardLimit: share) { files.append($0) }
            }
            return files.compactMap { cid in
                shards[cid].map { ($0.description.fileByteCount, cid) }
            }
        }
        for (byteCount, cid) in copies where balance.evens(byteCount, from: from, to: to) {
            guard !balance.settled.contains(cid), let shard = shards[cid], isNeededByRoot(cid),
                shard.replicationMax >= 0,
                peersAllowed(for: shard)?.contains(to) != false
            else { continue }
            let holders = goodHolders(of: shard)
            // A shard that lacks copies, or has too many, is for repair.
            guard holders.count == shard.replicationMax, holders.contains(from),
                shard.copy(on: to) == nil,
                !siblingDomains(of: shard).contains(domain(of: to)),
                holder(
                    of: shard, replacedBy: to, freeing: from,
                    fill: { [balance] in balance.fill($0) }) == from
            else { continue }
            return CopyMove(shard: cid, fileByteCount: byteCount, from: from, to: to)
        }
        return nil
    }
}

/// How full peers are once the moves so far are made.
private struct Balance {
    private var peers: [PeerID: (usedByteCount: Int, capacityByteCount: Int)]
    /// Files that the plan does not move again.
    private(set) var settled: Set<CID> = []
    /// The largest first.
    private var copies: [PeerID: [(byteCount: Int, shard: CID)]] = [:]

    init(_ records: [PeerRecord]) {
        peers = Dictionary(
            uniqueKeysWithValues: records.map {
                ($0.peer, ($0.usedByteCount + $0.reservedByteCount, $0.capacityByteCount))
            })
    }

    func fill(_ peer: PeerID) -> Double { fill(peer, with: 0) }

    private func fill(_ peer: PeerID, with byteCount: Int) -> Double {
        // Whoever is not here is no place to go to.
        peers[peer].map { Double($0.0 + byteCount) / Double($0.1) } ?? 1
    }

    var fullestFirst: [PeerID] {
        peers.keys.sorted { (fill($0), $0) > (fill($1), $1) }
    }

    func evens(_ byteCount: Int, from: PeerID, to: PeerID) -> Bool {
        let filled = fill(to, with: byteCount)
        return filled <= 1 && fill(from, with: -byteCount) >= filled
    }

    mutating func copies(
        on peer: PeerID, _ load: () -> [(Int, CID)]
    ) -> [(byteCount: Int, shard: CID)] {
        if let known = copies[peer] { return known }
        let sorted = load().sorted { ($1.0, $0.1) < ($0.0, $1.1) }
        copies[peer] = sorted.map { (byteCount: $0.0, shard: $0.1) }
        return copies[peer] ?? []
    }

    mutating func leave(_ move: CopyMove) {
        peers[move.from]?.usedByteCount -= move.fileByteCount
    }

    mutating func make(_ move: CopyMove, settling files: [CID]) {
        leave(move)
        peers[move.to]?.usedByteCount += move.fileByteCount
        settled.formUnion(files)
    }
}
