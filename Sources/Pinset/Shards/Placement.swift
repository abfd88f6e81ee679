import Algorithms
import Multiformats
import ShardPlanner

/// What a shard file contains.
package enum ShardKind: Hashable, Sendable {
    case data
    case index
    case fragment
}

/// The fewest holders, hosts and zones whose loss makes a shard unreadable.
struct Protection: Hashable, Sendable {
    let holders: Int
    let hosts: Int
    let zones: Int
}

/// How a placement protects its shards while its holders are up and not draining.
enum Standing: Equatable, Sendable {
    /// It needs no work.
    case regular(Protection)
    /// It has exactly the files that it needs, on allowed holders, but could survive more failures.
    case crowded(Protection)
    case irregular
}

/// Everything about a shard, except its size, that health, repair and quotas depend on.
///
/// Queries evaluate their conditions on one shard per placement. A condition may therefore read only
/// what is part of this value.
struct Placement: Hashable, Sendable {
    struct File: Hashable, Sendable {
        let peer: PeerID
        let isGood: Bool
        /// See `ShardRecord.recentHolders`.
        let isRecent: Bool
        /// See `ShardRecord.replacedHolder`.
        let isReplaced: Bool

        static func all(of record: ShardRecord) -> [File] {
            let recent = record.recentHolders
            return record.copies.map {
                File(
                    peer: $0.peer, isGood: $0.isGood, isRecent: recent.contains($0.peer),
                    isReplaced: $0.peer == record.replacedHolder)
            }
        }
    }

    struct Coding: Hashable, Sendable {
        let code: FragmentCode
        /// The files of each stored fragment, ordered by holder: fragments are interchangeable.
        let fragments: [[File]]

        var scheme: ErasureScheme { code.scheme }
    }

    var kind: ShardKind
    var redundancy: Redundancy
    var replicas: [File]
    var codings: [Coding] = []
    var demands: [PlacementDemand] = []
    var wantsRepair = false
    var isCommitted = false
    var isPinned = false
    var isInOpenUpload = false
    /// More than one root has the shard.
    var isShared = false
    var chargedTokens: Set<String> = []
    /// The owners whose removed pins keep a shard that is not pinned.
    var removedOwners: Set<String> = []

    var files: [File] { replicas + codings.flatMap { $0.fragments.joined() } }
    var holders: [PeerID] { files.map(\.peer) }

    /// Whether several holders have a replica, or the same fragment.
    var hasSeveralCopies: Bool {
        replicas.count > 1 || codings.contains { $0.fragments.contains { $0.count > 1 } }
    }

    /// See `ShardRecord.isConverting`.
    var isConverting: Bool {
        guard let scheme = redundancy.scheme else { return !codings.isEmpty }
        return !replicas.isEmpty || codings.map(\.scheme) != [scheme]
    }

    /// Whether it has exactly the files that its redundancy wants, and all are intact.
    var isComplete: Bool {
        let files = self.files
        return files.count == redundancy.targetFileCount && files.allSatisfy(\.isGood)
            && codings.map(\.scheme) == [redundancy.scheme].compactMap(\.self)
            && codings.allSatisfy { $0.fragments.count == files.count }
    }

    /// - Parameter topology: Its sites are ordered by ID.
    func standing(among topology: Topology, rankedBy ranking: Ranking) -> Standing {
        let members = topology.sites
        let stored = redundancy.scheme == nil ? [replicas] : codings.first?.fragments ?? []
        guard isComplete, !demands.isEmpty else { return .irregular }
        let placed = stored.enumerated().flatMap { number, copies in
            copies.compactMap { copy -> PlacementRule.File? in
                let index = members.partitioningIndex { $0.peer >= copy.peer }
                guard index < members.count, members[index].peer == copy.peer else { return nil }
                return PlacementRule.File(members[index], number: number)
            }
        }
        let rule = PlacementRule(
            files: placed, scheme: redundancy.scheme, demands: demands, members: topology,
            ranking: ranking)
        let strength = rule.strength
        let protection = Protection(
            holders: redundancy.targetStrength, hosts: strength.hosts, zones: strength.zones)
        guard demands.contains(where: { rule.isMisplaced(for: $0.atTarget) }) else {
            return .regular(protection)
        }
        let isAllowed = placed.allSatisfy { file in demands.allSatisfy { $0.allows(file.site) } }
        return isAllowed && placed.count == redundancy.targetFileCount
            ? .crowded(protection) : .irregular
    }
}
