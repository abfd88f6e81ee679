import Multiformats
import ShardPlanner

/// Chooses the moves of one rebalance plan, from the fullest holders to the emptiest.
///
/// The state serves no other request meanwhile, and on unequal servers the placement rule refuses
/// most moves. The planner therefore checks each kind of move against the rule only until it has
/// been refused once, and does not search a pair of holders again that had no move.
struct BalancePlanner {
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

        func fill(adding byteCount: Int = 0) -> Double {
            Double(usedByteCount + byteCount) / Double(capacityByteCount)
        }
    }

    /// The most files of a holder that a plan chooses from.
    private static let choiceCount = 10_000

    /// How often the placement rule was evaluated, which is the main cost of a plan.
    private(set) var ruleCheckCount = 0
    private let state: PinsetState
    private var holders: [Holder]
    private let indexes: [PeerID: Int]
    private var arrangements: [MovableFiles.Arrangement: Int] = [:]
    private var refused: Set<MoveKind> = []
    /// Files that the plan does not move again.
    private var settled: Set<CID> = []

    /// - Parameter arrived: Moves whose sources are about to be dropped.
    init(_ state: PinsetState, among records: [PeerRecord], after arrived: [CopyMove] = []) {
        self.state = state
        let sorted = records.sorted { $0.peer < $1.peer }
        holders = sorted.map {
            Holder(
                site: $0.site, capacityByteCount: $0.capacityByteCount,
                usedByteCount: $0.usedByteCount + $0.reservedByteCount)
        }
        indexes = Dictionary(uniqueKeysWithValues: zip(sorted.map(\.peer), sorted.indices))
        for move in arrived {
            guard let source = indexes[move.from] else { continue }
            holders[source].usedByteCount -= move.fileByteCount
        }
    }

    mutating func nextMove() -> CopyMove? {
        let fills = holders.map { $0.fill() }
        let fullestFirst = fills.indices.sorted { (fills[$0], $0) > (fills[$1], $1) }
        for source in fullestFirst where !holders[source].isStuck {
            for target in fullestFirst.reversed() {
                guard fills[source] - fills[target] > PinsetState.balanceTolerance else { break }
                if holders[source].failedTargets.contains(target) { continue }
                if let file = chooseFile(from: source, to: target) {
                    return move(file, from: source, to: target)
                }
                holders[source].failedTargets.insert(target)
            }
            holders[source].isStuck = true
        }
        return nil
    }

    /// A large file whose move leaves the source no emptier than the target.
    private mutating func chooseFile(from source: Int, to target: Int) -> MovableFiles.File? {
        let from = holders[source].site
        let to = holders[target].site
        let domain = state.domain(of: to.peer)
        let staysOnHost = from.machine == to.machine
        for (group, arrangement) in groups(on: source)
        where group.canBeStored(on: to.peer, in: domain) {
            let kind = MoveKind(
                arrangement: arrangement, target: group.position(of: to),
                staysOnHost: staysOnHost, staysOnPeer: from.owner == to.owner)
            guard !refused.contains(kind) else { continue }
            let file = group.files.first {
                evens($0.byteCount, from: source, to: target) && !settled.contains($0.cid)
                    && state.isNeededByRoot($0.cid)
            }
            guard let file, let record = state.shards[file.cid] else { continue }
            if wouldReplace(record, on: from.peer, by: to.peer) { return file }
            // Before cluster version 8, the fullest holder of a replica drops it, whichever that is.
            if state.clusterVersion >= 8 || record.fragmentOf != nil { refused.insert(kind) }
        }
        return nil
    }

    private func evens(_ byteCount: Int, from source: Int, to target: Int) -> Bool {
        let filled = holders[target].fill(adding: byteCount)
        return filled <= 1 && holders[source].fill(adding: -byteCount) >= filled
    }

    private mutating func wouldReplace(_ file: ShardRecord, on source: PeerID, by target: PeerID)
        -> Bool
    {
        ruleCheckCount += 1
        let dropping = state.holder(of: file, replacedBy: target, freeing: source) {
            [holders, indexes] peer in indexes[peer].map { holders[$0].fill() } ?? 1
        }
        return dropping == source
    }

    private mutating func move(_ file: MovableFiles.File, from source: Int, to target: Int)
        -> CopyMove
    {
        holders[source].usedByteCount -= file.byteCount
        holders[target].usedByteCount += file.byteCount
        // Two fragments of one shard could be sent to the same host, so only one of them moves.
        let shard = state.shards[file.cid]?.fragmentOf.flatMap { state.shards[$0.shard] }
        settled.formUnion(shard?.codings.flatMap(\.fragments) ?? [file.cid])
        return CopyMove(
            shard: file.cid, fileByteCount: file.byteCount, from: holders[source].site.peer,
            to: holders[target].site.peer)
    }

    /// Those with the largest files first.
    private mutating func groups(on source: Int) -> [(files: MovableFiles, arrangement: Int)] {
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
        holders[source].groups = groups
        return groups
    }
}
