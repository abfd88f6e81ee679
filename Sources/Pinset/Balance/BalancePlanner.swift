import Multiformats
import ShardPlanner

/// Chooses the moves of one rebalance plan, from the fullest holders to the emptiest.
///
/// The state serves no other request during a step, and on unequal servers the placement rule refuses
/// most moves. The planner therefore checks each kind of move against the rule only until it has
/// been refused once, and does not search a pair of holders again that had no move.
package struct BalancePlanner: Sendable {
    /// Moves that are equal in this get the same verdict from the placement rule.
    private struct MoveKind: Hashable {
        let arrangement: Int
        let target: MovableFiles.Position
        let staysOnHost: Bool
        let staysOnPeer: Bool
    }

    private struct Holder {
        let site: Site
        let capacityByteCount: Int
        /// After the moves so far.
        var usedByteCount: Int
        /// Loaded on demand, with the number of each arrangement.
        var groups: [(files: MovableFiles, arrangement: Int)]?
        var failedTargets: Set<Int> = []
        /// No target was found, so only a later plan searches again.
        var isStuck = false
        /// A file of it has had to wait for the move of another fragment of its shard.
        var hasWaitingFile = false

        /// Above 1 for a holder that has more than its capacity, which can be 0.
        func fill(adding byteCount: Int = 0) -> Double {
            let used = Double(usedByteCount + byteCount)
            return capacityByteCount > 0 ? used / Double(capacityByteCount) : 1 + used
        }
    }

    /// The most files of a holder that a plan chooses from.
    private static let choiceCount = 1000
    /// The work after which `advance` returns, in units of one file or group that it looks at.
    private static let workLimit = 10_000

    package private(set) var plan = BalancePlan()
    /// Whether the plan has reached its limit, or no further move exists.
    package private(set) var isFinished = false
    /// How often the placement rule was evaluated, which is the main cost of a plan.
    private(set) var ruleCheckCount = 0
    private let moveLimit: Int
    private var work = 0
    private var holders: [Holder]
    private let indexes: [PeerID: Int]
    private var arrangements: [MovableFiles.Arrangement: Int] = [:]
    private var refused: Set<MoveKind> = []
    /// Files that the plan does not move again, and whether it has moved them.
    private var settled: [CID: Bool] = [:]

    /// - Parameters:
    ///   - arrived: Moves whose sources are about to be dropped.
    ///   - stuck: Holders that are known to have no move.
    package init(
        _ state: PinsetState, moveLimit: Int, after arrived: [CopyMove] = [],
        stuck: Set<PeerID> = []
    ) {
        let able = state.holders.filter {
            $0.isReliable && ($0.capacityByteCount > 0 || $0.copyCount > 0)
        }
        self.moveLimit = moveLimit
        holders = able.map {
            Holder(
                site: $0.site, capacityByteCount: $0.capacityByteCount,
                usedByteCount: $0.usedByteCount + $0.reservedByteCount,
                isStuck: stuck.contains($0.peer))
        }
        indexes = Dictionary(uniqueKeysWithValues: zip(able.map(\.peer), able.indices))
        if able.count > 1 { plan.leastByteCount = leastByteCount }
        for move in arrived {
            guard let source = indexes[move.from] else { continue }
            holders[source].usedByteCount -= move.fileByteCount
        }
    }

    var stuckHolders: Set<PeerID> { Set(holders.filter(\.isStuck).map(\.site.peer)) }

    /// Adds to the plan. Unless that finishes it, it adds a move or finds a holder without one.
    ///
    /// The state may change between two calls, which only makes the plan less exact.
    package mutating func advance(in state: PinsetState) {
        work = 0
        while !isFinished, work < Self.workLimit {
            let fills = holders.map { $0.fill() }
            let emptiestFirst = fills.indices.sorted { (fills[$0], $0) < (fills[$1], $1) }
            work += holders.count / 8
            guard plan.moves.count < moveLimit,
                let source = emptiestFirst.last(where: { !holders[$0].isStuck }),
                fills[source] - fills[emptiestFirst[0]] > PinsetState.balanceTolerance
            else {
                isFinished = true
                plan.hasFurtherRound = emptiestFirst.contains {
                    holders[$0].hasWaitingFile
                        && fills[$0] - fills[emptiestFirst[0]] > PinsetState.balanceTolerance
                }
                return
            }
            let targets = emptiestFirst.prefix {
                fills[source] - fills[$0] > PinsetState.balanceTolerance
            }
            holders[source].isStuck = !addMove(from: source, to: targets, in: state)
        }
    }

    /// A holder that is above the mean by more than the tolerance has to give the rest away.
    private var leastByteCount: Int {
        let used = holders.reduce(0.0) { $0 + Double($1.usedByteCount) }
        let mean = used / max(1, holders.reduce(0.0) { $0 + Double($1.capacityByteCount) })
        return holders.reduce(0) { sum, holder in
            let most = (mean + PinsetState.balanceTolerance) * Double(holder.capacityByteCount)
            return sum + max(0, holder.usedByteCount - Int(min(most, 0x1p62)))
        }
    }

    /// - Returns: `false` if no file can move to any of the targets.
    private mutating func addMove(
        from source: Int, to targets: some Sequence<Int>, in state: PinsetState
    ) -> Bool {
        for target in targets where !holders[source].failedTargets.contains(target) {
            if addMove(from: source, to: target, in: state) { return true }
            holders[source].failedTargets.insert(target)
        }
        return false
    }

    /// Chooses a large file whose move leaves the source no emptier than the target, unless the source
    /// has more than its capacity.
    private mutating func addMove(from source: Int, to target: Int, in state: PinsetState) -> Bool {
        let from = holders[source].site
        let to = holders[target].site
        let domain = state.domain(of: to.peer)
        let staysOnHost = from.machine == to.machine
        for (group, arrangement) in groups(on: source, in: state) {
            work += 1
            guard group.canBeStored(on: to.peer, in: domain) else { continue }
            let kind = MoveKind(
                arrangement: arrangement, target: group.position(of: to),
                staysOnHost: staysOnHost, staysOnPeer: from.owner == to.owner)
            guard !refused.contains(kind) else { continue }
            let file = group.files.first {
                guard evens($0.byteCount, from: source, to: target) else { return false }
                if settled[$0.cid] == false { holders[source].hasWaitingFile = true }
                return settled[$0.cid] == nil && state.isNeededByRoot($0.cid)
            }
            guard let file, let record = state.shards[file.cid] else { continue }
            if wouldReplace(record, on: from.peer, by: to.peer, in: state),
                let tolerance = state.tolerance(afterMoving: record, from: from.peer, to: to.peer)
            {
                add(record, from: source, to: target, in: state)
                plan.tolerance = tolerance.limited(to: plan.tolerance ?? tolerance)
                return true
            }
            // Before cluster version 8, the fullest holder of a replica drops it, whichever that is.
            if state.rules.placesByShares || record.fragmentOf != nil { refused.insert(kind) }
        }
        return false
    }

    private func evens(_ byteCount: Int, from source: Int, to target: Int) -> Bool {
        let filled = holders[target].fill(adding: byteCount)
        let isOverfull = holders[source].fill() > 1
        return filled <= 1 && (isOverfull || holders[source].fill(adding: -byteCount) >= filled)
    }

    private mutating func wouldReplace(
        _ file: ShardRecord, on source: PeerID, by target: PeerID, in state: PinsetState
    ) -> Bool {
        ruleCheckCount += 1
        work += 300
        let dropping = state.holder(of: file, replacedBy: target, freeing: source) {
            [holders, indexes] peer in indexes[peer].map { holders[$0].fill() } ?? 1
        }
        return dropping == source
    }

    private mutating func add(
        _ file: ShardRecord, from source: Int, to target: Int, in state: PinsetState
    ) {
        let (cid, byteCount) = (file.description.cid, file.description.fileByteCount)
        holders[source].usedByteCount -= byteCount
        holders[target].usedByteCount += byteCount
        // Two fragments of one shard could be sent to the same host, so only one of them moves.
        for sibling in state.shard(of: file).codings.flatMap(\.fragments) {
            settled[sibling] = false
        }
        settled[cid] = true
        plan.moves.append(
            CopyMove(
                shard: cid, fileByteCount: byteCount, from: holders[source].site.peer,
                to: holders[target].site.peer))
    }

    /// Those with the largest files first.
    private mutating func groups(on source: Int, in state: PinsetState) -> [(
        files: MovableFiles, arrangement: Int
    )] {
        if let known = holders[source].groups { return known }
        let site = holders[source].site
        let placed = state.placements.groups(on: site.peer)
        let share = max(1, Self.choiceCount / max(1, placed.count))
        let movable = placed.compactMap {
            MovableFiles(on: site, in: $0, shardLimit: share, of: state)
        }
        var groups: [(files: MovableFiles, arrangement: Int)] = []
        for group in movable.sorted(by: { MovableFiles.File.precedes($0.files[0], $1.files[0]) }) {
            let number = arrangements[group.arrangement] ?? arrangements.count
            arrangements[group.arrangement] = number
            groups.append((group, number))
        }
        work += groups.reduce(0) { $0 + 10 + $1.files.files.count }
        holders[source].groups = groups
        return groups
    }
}
