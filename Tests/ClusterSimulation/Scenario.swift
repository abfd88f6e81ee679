import SeededRandom
import ShardPlanner

/// The workload and the kinds of faults of one run. Each run omits some, because frequent faults
/// and features hide the bugs of others.
struct Scenario {
    /// Each seed has one run in each mode.
    enum Mode: String, CaseIterable {
        /// Every request names a redundancy.
        case explicit
        /// None does, no setting is changed, and the cluster grows from one disk.
        case automatic
    }

    let peerCount: Int
    /// Machines are removed, lost and added.
    let hasOperator: Bool
    let isBalancing: Bool
    /// Files are damaged. Together with lost machines, this would exceed any redundancy.
    let disksRot: Bool
    /// Divides the rate of random faults.
    let calm: Int
    /// Multiplies the pauses between disk faults, and between maintenance tasks.
    let faultSpacing: Int
    /// Faults end then; what was begun must come to its end.
    let faultyTime: Int
    /// The cluster stays at version 9 until then.
    let upgradeTime: Int
    /// At 1, peers often run out of space.
    let capacityFactor: Int
    let usesBases: Bool
    /// One dataset gets many small changes, so its versions are stacks.
    let usesLayers: Bool
    /// Below `peerCount`, some hosts have two peers.
    let hostCount: Int
    /// By host.
    private let zones: [String?]
    /// Three small servers gain larger ones in uneven zones, while maintenance overlaps outages.
    let isGrowing: Bool
    /// Peers restart with other labels.
    let changesLabels: Bool
    let usesAllocations: Bool
    /// Several owners add the same roots under several names, and use the commands on claims.
    let sharesRoots: Bool
    /// Further clients edit one dataset, directly and through a draft.
    let usesDrafts: Bool
    /// Few, so that the same shards are added, removed and added again.
    let datasets: [Dataset]
    /// Those that only `Trials` add.
    let trialDatasets: [Dataset]
    /// Empty in the automatic mode.
    let redundancies: [Redundancy]
    /// The disks that each machine starts with; empty if no peer has any.
    let diskCounts: [Int]
    /// What the peers declare.
    let failureDomain: FailureDomain?
    /// `nil` in the explicit mode.
    let growth: GrowthPlan?

    var usesDisks: Bool { !diskCounts.isEmpty }

    init(_ mode: Mode, seed: UInt64, using random: inout SeededGenerator) {
        switch mode {
        case .explicit:
            self.init(
                sharingRoots: !seed.isMultiple(of: 2), editing: seed.isMultiple(of: 4),
                layering: seed.isMultiple(of: 5), withDisks: seed % 9 >= 6,
                growing: [7, 16, 17].contains(seed % 18), using: &random)
        case .automatic:
            self.init(GrowthPlan(using: &random), editing: seed.isMultiple(of: 3), using: &random)
        }
    }

    private init(_ plan: GrowthPlan, editing: Bool, using random: inout SeededGenerator) {
        func draw(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
        growth = plan
        peerCount = plan.servers.count
        hostCount = plan.servers.count
        zones = plan.servers.map { _ in nil }
        diskCounts = plan.servers.map { $0.diskTimes.count { $0 == 0 } }
        failureDomain = .disk
        redundancies = []
        upgradeTime = plan.startsAtVersion9 ? 30_000 + draw(50_000) : 0
        faultyTime = 100_000
        // Only while all members are up is new data promised anything.
        calm = [4, 8, 16][draw(3)]
        faultSpacing = [2, 4, 8][draw(3)]
        isBalancing = draw(3) == 0
        disksRot = draw(4) == 0
        usesDrafts = editing
        usesBases = true
        usesLayers = false
        datasets = (0..<3).flatMap { family in (0..<3).map { Dataset(family: family, version: $0) }
        }
        trialDatasets = [4, 7, 10].map { Dataset(family: $0, version: 0) }
        capacityFactor = 1
        hasOperator = false
        isGrowing = false
        changesLabels = false
        usesAllocations = false
        sharesRoots = false
    }

    private init(
        sharingRoots: Bool, editing: Bool, layering: Bool, withDisks: Bool, growing: Bool,
        using random: inout SeededGenerator
    ) {
        growth = nil
        trialDatasets = []
        faultSpacing = 1
        faultyTime = 90_000
        isGrowing = growing
        usesDrafts = editing
        usesLayers = layering
        sharesRoots = sharingRoots
        func draw(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
        let (peers, changes, bases) = (
            growing ? 4 + draw(2) : withDisks ? 3 + draw(3) : 4 + draw(3),
            draw(2) == 0 && !growing, draw(2) == 0
        )
        peerCount = peers
        hasOperator = changes
        usesBases = bases || layering
        let hosts = growing ? peers : max(3, peers - draw(3))
        hostCount = hosts
        let zoneCount = [0, 2, 3, 3][draw(4)]
        // Host 4 has no zone label, like a peer that an operator forgot.
        let evenZones = (0..<peers).map { zoneCount == 0 || $0 == 4 ? nil : "z\($0 % zoneCount)" }
        zones = growing && zoneCount > 0 ? ["z0", "z1", "z2", "z0", "z0"] : evenZones
        changesLabels = draw(4) == 0 && !growing
        usesAllocations = draw(3) == 0 && !growing
        isBalancing = draw(3) == 0 || growing
        disksRot = !changes && !growing && draw(3) > 0
        calm = growing ? 8 : [layering ? 8 : 1, 3, 3, 8, 8][draw(5)]
        capacityFactor = draw(3) == 0 || growing ? 1 : 4
        upgradeTime = draw(4) == 0 && !layering && !growing ? draw(withDisks ? 20_000 : 80_000) : 0
        let contents = (0...draw(3)).flatMap { family in
            (0..<(bases ? 3 : 1)).map { Dataset(family: family, version: $0) }
        }
        let versions = layering ? (0..<20).map { Dataset(family: 0, edit: $0) } : contents
        datasets = sharingRoots ? Array(versions.prefix(layering ? 10 : 3)) : versions
        var choices: [Redundancy] = (1...3).map { .replicas(min: 1, max: $0) }
        choices.append(.replicas(min: 2, max: 2))
        if draw(2) == 0 {
            choices = [choices[draw(choices.count)], Self.erasure(2, 1), Self.erasure(2, 1)]
            // An operator leaves only three hosts.
            if !changes, hosts > 3 {
                choices += [Self.erasure(2, 2), Self.erasure(hosts - 2, 2, missing: 1)]
            }
        }
        // A peer without disks may be merged into another.
        let counts = (0..<(withDisks ? peers : 0)).map { $0 >= 3 && draw(2) == 0 ? 0 : 2 + draw(3) }
        diskCounts = growing ? counts.map { max(3, $0) } : counts
        failureDomain = growing || withDisks && draw(5) > 0 ? .disk : nil
        if growing {
            choices = [
                Self.erasure(4, 2), Self.erasure(4, 2),
                [.replicas(min: 2, max: 2), Self.erasure(5, 3), Self.erasure(6, 3)][draw(3)],
            ]
        } else if failureDomain == .disk {
            choices = [
                .replicas(min: 2, max: 2 + draw(2)), Self.erasure(4, 2, missing: draw(2)),
                [Self.erasure(2, 1), Self.erasure(2, 2), Self.erasure(3, 2, missing: 1)][draw(3)],
            ]
        }
        // Only shards with one replica become unreadable often.
        redundancies = layering && draw(3) == 0 ? [.replicas(min: 1, max: 1)] : choices
    }

    func zone(ofHost host: Int) -> String? { zones[host] }

    func isAddedLater(_ machine: Int) -> Bool { isGrowing && machine >= 3 }

    private static func erasure(_ data: Int, _ parity: Int, missing: Int = 0) -> Redundancy {
        do {
            let scheme = try ErasureScheme(dataCount: data, parityCount: parity)
            return .erasure(scheme, minimumFragments: data + parity - missing)
        } catch {
            preconditionFailure("\(error)")
        }
    }
}
