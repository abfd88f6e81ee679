import ShardPlanner

/// The condition for giving up an intact file (RFC 0049).
///
/// In every view, the remaining files must survive the lesser of what the shard survived before and
/// what each user's policy gets on the members.
struct ReleaseGuard {
    /// One for each user's policy.
    private let placements: [PlacementSearch]

    /// For the users of a stored shard, whose form already suits all of their policies.
    init(for shard: ShardRecord, demands: [PlacementDemand], on members: Topology) {
        placements = demands.map { members.placements(of: shard.redundancy.scheme, for: $0) }
    }

    /// For the users that a new shard is about to get.
    init(for shard: ShardRecord, policies: Set<AllocationPolicy>, on members: Topology) {
        self.init(fileByteCount: shard.description.fileByteCount, policies: policies, on: members)
    }

    init(fileByteCount: Int, policies: Set<AllocationPolicy>, on members: Topology) {
        placements = policies.map { policy in
            let form = policy.redundancy.forShard(fileByteCount: fileByteCount)
            return members.placements(of: form.scheme, for: PlacementDemand(policy))
        }
    }

    func allows(_ before: ListedFiles, toBecome after: ListedFiles) -> Bool {
        allows(before.tolerances, toBecome: after.tolerances)
    }

    /// - Parameters:
    ///   - before: By `ListedFiles.View`.
    ///   - after: By `ListedFiles.View`.
    func allows(_ before: [Tolerance], toBecome after: [Tolerance]) -> Bool {
        zip(before, after).allSatisfy { $1.covers($0) || $1.covers(required(of: $0)) }
    }

    /// What must remain of a tolerance.
    func required(of tolerance: Tolerance) -> Tolerance {
        placements.reduce(.unreadable) { $0.raised(to: $1.best(upTo: tolerance)) }
    }

    /// What a shard will survive once repair has completed and spread it, given enough space.
    func attainable(from tolerance: Tolerance) -> Tolerance {
        placements.reduce(.unreadable) { $0.raised(to: $1.best(keeping: tolerance)) }
    }
}
