import Multiformats
import Pinset
import ShardPlanner

/// The kinds of repair work, most urgent first.
///
/// The state answers their queries from its index of placements, so a healthy cluster examines no
/// shard.
enum RepairStage: CaseIterable, Sendable {
    case abort, restore, adopt, salvage, dropDamaged, dropSurplus, convert, move

    /// Whether a holder skips the stage while it has files to restore.
    var yieldsToRestoring: Bool { self == .convert || self == .move }

    /// Whether the stage chooses holders, which takes time for each file and disk.
    var maySearchLong: Bool { self == .restore || yieldsToRestoring }

    /// Whether the stage's last search stopped at its limit of work.
    func isInterrupted(moves: MoveSearch, plans: RepairPlans) -> Bool {
        switch self {
        case .restore, .convert: plans.isInterrupted
        case .move: moves.isInterrupted
        default: false
        }
    }

    /// The jobs of each holder of a search.
    func jobs(
        _ search: RepairSearch, _ view: PeerView, moves: inout MoveSearch,
        plans: inout RepairPlans, in state: PinsetState
    ) -> [PeerID: [RepairJob]] {
        switch self {
        case .abort: [view.member: view.abandonedUploads(in: state).map { .abort($0.id) }]
        case .restore: Self.restorations(search, plans: &plans, in: state)
        case .adopt:
            search.holders.reduce(into: [:]) { jobs, holder in
                let kept = Set((view.keptByHolder[holder] ?? []).map(\.shard))
                jobs[holder] = state.shardsToTakeBack(
                    kept.subtracting(search.skipped[holder] ?? []), on: holder, lost: search.lost,
                    limit: search.limit
                ).map { .adopt($0.description.cid) }
            }
        case .salvage:
            state.shardsToMend(search).mapValues { $0.map { .salvage($0.description.cid) } }
        case .dropDamaged: state.damagedCopies(search).mapValues { $0.map { .dropDamaged($0) } }
        case .dropSurplus: state.surplusCopies(search).mapValues { $0.map { .dropSurplus($0) } }
        case .convert:
            state.conversions(search, plans: &plans).mapValues { $0.flatMap(Self.jobs(for:)) }
        case .move: moves.jobs(search, avoiding: view.avoided, in: state)
        }
    }

    /// Missing replicas and fragments, beginning with the shards that tolerate the fewest failures.
    private static func restorations(
        _ search: RepairSearch, plans: inout RepairPlans, in state: PinsetState
    ) -> [PeerID: [RepairJob]] {
        var found: [PeerID: [(job: RepairJob, strength: Int)]] = [:]
        func add(_ job: RepairJob, on holder: PeerID, protecting cid: CID) {
            guard let shard = state.shard(cid) else { return }
            found[holder, default: []].append(
                (job, state.strength(of: shard, offline: search.lost)))
        }
        for (holder, files) in state.shardsToCopy(search) {
            for file in files {
                let cid = file.description.cid
                add(.replicate(cid), on: holder, protecting: file.fragmentOf?.shard ?? cid)
            }
        }
        for (holder, repairs) in state.fragmentsToRebuild(search, plans: &plans) {
            for repair in repairs {
                add(.rebuild(repair.fragment.cid), on: holder, protecting: repair.shard.cid)
            }
        }
        return found.mapValues { jobs in
            jobs.sorted { $0.strength < $1.strength }.prefix(search.limit).map { $0.job }
        }
    }

    private static func jobs(for conversion: Conversion) -> [RepairJob] {
        let cid = conversion.shard.description.cid
        switch conversion.step {
        case .encode(let scheme, let targets):
            // A change of scheme passes through a replica. A holder of one skips the first job.
            return [.decode(cid), .encode(cid, scheme, targets: targets)]
        case .decode: return [.decode(cid)]
        case .retire(let code): return [.retire(cid, keeping: code)]
        }
    }
}
