import Multiformats
import ShardPlanner

/// The rebuilds and conversions that a daemon's recent searches have planned.
///
/// Choosing the holders of one file takes time for every disk, and a window has hundreds of files.
/// A search therefore plans only some of them, and takes the others from here.
package struct RepairPlans: Sendable {
    var rebuilds: PlanCache<Assignment<FragmentRepair>>
    var conversions: PlanCache<Assignment<Conversion>>

    /// - Parameter workLimit: For one search, in units of one holder that is considered for one file.
    package init(workLimit: Int = 6000) {
        rebuilds = PlanCache(workLimit: workLimit)
        conversions = PlanCache(workLimit: workLimit)
    }

    /// Whether the last search of either kind stopped at the limit, so that the next finds more.
    package var isInterrupted: Bool { rebuilds.isInterrupted || conversions.isInterrupted }

    /// The shards that all searches have planned.
    package var plannedCount: Int { rebuilds.plannedCount + conversions.plannedCount }

    /// The work of all searches, in the units of the limit. It includes finding the known plans.
    package var spentWork: Int { rebuilds.spentWork + conversions.spentWork }
}

/// Remembers the work for each shard while its files and the members stay the same.
///
/// Free space also affects a plan, and peers must come to agree on it. Each search therefore spends
/// up to a third of its work on renewing the oldest plans.
struct PlanCache<Work: Sendable>: Sendable {
    /// A search also asks for a shard in other sizes.
    private struct Key: Hashable {
        let shard: CID
        let byteCount: Int
    }

    private struct Plan {
        let files: [ShardRecord]
        let repairers: [Set<PeerID>?]
        let work: [Work]
        let number: Int
        let cost: Int
    }

    /// What a file costs apart from its holders.
    private static var fixedCost: Int { 20 }
    /// What loading a shard's files and comparing them with its plan costs.
    private static var lookupCost: Int { 100 }

    private let workLimit: Int
    private var remainingWork = 0
    private var costPerFile = 0
    private var members: RepairMembers?
    private var repairers: [CID: Set<PeerID>] = [:]
    private var plans: [Key: Plan] = [:]
    private(set) var plannedCount = 0
    private(set) var spentWork = 0
    private(set) var isInterrupted = false

    init(workLimit: Int) { self.workLimit = workLimit }

    mutating func beginSearch(
        lost: Set<PeerID>, repairers: [CID: Set<PeerID>], in state: PinsetState
    ) {
        let current = RepairMembers(of: state, lost: lost)
        if current != members { plans = [:] }
        members = current
        self.repairers = repairers
        costPerFile = Self.fixedCost + current.sites.count
        remainingWork = workLimit
        isInterrupted = false
        var renewalWork = workLimit / 3
        for (key, plan) in plans.sorted(by: { $0.value.number < $1.value.number }) {
            guard renewalWork > 0 else { break }
            renewalWork -= plan.cost
            plans[key] = nil
        }
    }

    /// Ends a search that has nothing to plan.
    mutating func clear() {
        plans = [:]
        isInterrupted = false
    }

    /// - Parameter files: The `files(of:)` a shard.
    /// - Returns: `nil` if the search has reached its limit.
    mutating func work(for files: [ShardRecord], plan: () -> [Work]) -> [Work]? {
        spentWork += Self.lookupCost
        let shard = files[0].description
        let key = Key(shard: shard.cid, byteCount: shard.fileByteCount)
        let repairers = files.map { self.repairers[$0.description.cid] }
        if let known = plans[key], known.files == files, known.repairers == repairers {
            return known.work
        }
        guard remainingWork > 0 else {
            isInterrupted = true
            return nil
        }
        let work = plan()
        let cost = costPerFile * max(1, work.count)
        remainingWork -= cost
        spentWork += cost
        plannedCount += 1
        plans[key] = Plan(
            files: files, repairers: repairers, work: work, number: plannedCount, cost: cost)
        return work
    }
}

/// Everything apart from space that decides where a file can go.
struct RepairMembers: Equatable, Sendable {
    let sites: [Site]
    private let failureDomain: FailureDomain
    private let clusterVersion: Int
    private let down: Set<PeerID>
    private let lost: Set<PeerID>

    init(of state: PinsetState, lost: Set<PeerID>) {
        sites = state.spread.sites
        failureDomain = state.failureDomain
        clusterVersion = state.clusterVersion
        down = state.downPeers
        self.lost = lost
    }
}
