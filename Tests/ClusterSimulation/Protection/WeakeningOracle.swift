import Multiformats
import Pinset
import ShardPlanner

/// Checks after every command that maintenance has not weakened data (RFC 0049).
///
/// Afterwards, a shard must survive the lesser of what it did before and what each user's policy gets
/// on the members. That holds for all intact files, and for those that are online.
struct WeakeningOracle {
    /// The files of each shard of each layout.
    typealias Layouts = [[[Survival.Form]]]

    private unowned let world: World
    /// The intact files of every shard after the previous command.
    private var known: [CID: [Survival.Form]] = [:]
    /// Before the current command.
    private var holders: [PeerID: PeerRecord] = [:]
    private var layouts: [CID: Layouts] = [:]
    private var storedByteCount = 0
    private var wasFull = false

    private var truth: PinsetState { world.truth }

    init(in world: World) { self.world = world }

    mutating func prepare(for command: Command) {
        holders = Dictionary(uniqueKeysWithValues: truth.holders.map { ($0.peer, $0) })
        layouts = [:]
        guard command.replacesShards else { return }
        for root in truth.allRoots { layouts[root.root] = layouts(of: root) }
        storedByteCount = currentStoredByteCount
        wasFull = world.isFull
    }

    mutating func check(after command: Command, changing files: Set<CID>) {
        for cid in Set(files.map { truth.shard($0)?.fragmentOf?.shard ?? $0 }).sorted() {
            let (shard, previous) = (truth.shard(cid), known[cid])
            known[cid] = shard.map(world.forms)
            guard let shard, let previous, !command.isExemptFromGuard else { continue }
            check(shard, before: previous)
        }
        // A compaction may free space on a full cluster at any protection.
        guard !layouts.isEmpty, currentStoredByteCount >= storedByteCount || !wasFull
        else { return }
        for root in truth.allRoots {
            guard let before = layouts[root.root] else { continue }
            let forms = world.policies(of: root).map {
                ($0, [$0.redundancy, $0.redundancy.asReplicas])
            }
            compare("root \(root.root)", before, layouts(of: root), for: forms)
        }
    }

    private func check(_ shard: ShardRecord, before previous: [Survival.Form]) {
        let now = world.forms(of: shard)
        // Labels and statuses are the current ones. A holder that was down is removed at any cost.
        let before = previous.map { form in
            let files = form.files.map { $0.compactMap { truth.peer($0.peer) ?? holders[$0.peer] } }
            return Survival.Form(files: files, dataCount: form.dataCount).keeping {
                $0.status == .up || truth.peer($0.peer)?.storesShards == true
            }
        }
        let size = shard.description.fileByteCount
        let policies = truth.roots(ofShard: shard.description.cid).sorted().compactMap(truth.root)
            .flatMap(world.policies)
        compare(
            "shard \(shard.description.cid)", [[before]], [[now]],
            for: policies.map { ($0, [$0.redundancy.forShard(fileByteCount: size)]) })
    }

    /// - Parameter users: The policies, each with the forms in which it may store the shards.
    private func compare(
        _ name: String, _ before: Layouts, _ after: Layouts,
        for users: [(policy: AllocationPolicy, forms: [Redundancy])]
    ) {
        for onlyOnline in [false, true] where !users.isEmpty {
            let (had, has) = (survival(of: before, onlyOnline), survival(of: after, onlyOnline))
            if has.isAtLeast(had) { continue }
            world.count(.releasedProtection)
            for user in users {
                let due = user.forms.reduce(had) {
                    $0.combined(with: world.best(of: $1, under: user.policy), by: min)
                }
                if has.isAtLeast(due) { continue }
                world.report(
                    "the \(onlyOnline ? "online" : "listed") files of \(name) survived \(had), and "
                        + "now \(has), although \(user.policy.redundancy) can keep \(due)")
            }
        }
    }

    /// That of the best layout, each of which is as weak as its weakest shard.
    private func survival(of layouts: Layouts, _ onlyOnline: Bool) -> Survival {
        let strongest = Survival(disks: .max, hosts: .max, zones: .max)
        return layouts.reduce(Survival([])) { best, shards in
            let weakest = shards.reduce(strongest) { weakest, forms in
                let counted = forms.map { $0.keeping { !onlyOnline || $0.status == .up } }
                return weakest.combined(with: Survival(counted), by: min)
            }
            return best.combined(with: weakest, by: max)
        }
    }

    private func layouts(of root: RootRecord) -> Layouts {
        truth.contentUploads(of: root.root).map { truth.shards(ofUpload: $0).map(world.forms) }
    }

    private var currentStoredByteCount: Int {
        let uploads = truth.savedPins.flatMap { truth.contentUploads(of: $0.record.root) }
        return Set(uploads.flatMap(truth.shardCIDs(ofUpload:))).compactMap(truth.shard)
            .reduce(0) { $0 + $1.description.storedByteCount }
    }
}

extension Command {
    /// Whether the command can make a root depend on other shards.
    fileprivate var replacesShards: Bool {
        switch self {
        case .confirmLayout, .releaseReplacedLayouts: true
        case .switchLayouts(_, let retiring), .catalog(.switchLayers(_, _, let retiring)):
            !retiring.isEmpty
        default: false
        }
    }

    /// Reports of lost files, and an operator's explicit requests.
    fileprivate var isExemptFromGuard: Bool {
        switch self {
        case .markDamaged, .disk(.markDamaged), .joinPeer: true
        default: acceptsLoss == true
        }
    }
}
