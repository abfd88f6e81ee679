import Multiformats
import ShardPlanner

/// What a shard file contains.
package enum ShardKind: Hashable, Sendable {
    case data
    case index
    case fragment
}

/// Everything about a shard, except its size, that health, repair and quotas depend on.
///
/// Queries evaluate their conditions on one shard per placement. A condition may therefore read only
/// what is part of this value.
struct Placement: Hashable, Sendable {
    struct File: Hashable, Sendable {
        let peer: PeerID
        let isGood: Bool

        init(_ copy: ShardCopy) {
            peer = copy.peer
            isGood = copy.isGood
        }
    }

    struct Coding: Hashable, Sendable {
        let scheme: ErasureScheme
        /// The files of each stored fragment, ordered by holder: fragments are interchangeable.
        let fragments: [[File]]
    }

    var kind: ShardKind
    var redundancy: Redundancy
    var replicas: [File]
    var codings: [Coding] = []
    /// `nil` allows all peers.
    var allowed: Set<PeerID>?
    var wantsRepair = false
    var isCommitted = false
    var isPinned = false
    var isInOpenUpload = false
    /// More than one root has the shard.
    var isShared = false
    var chargedTokens: Set<String> = []

    var files: [File] { replicas + codings.flatMap { $0.fragments.joined() } }
    var holders: [PeerID] { files.map(\.peer) }

    /// Whether the shard needs no work as long as its holders are up and not draining.
    var isRegular: Bool {
        let files = self.files
        guard files.count == redundancy.targetFileCount,
            files.allSatisfy({ $0.isGood && allowed?.contains($0.peer) != false })
        else { return false }
        guard let scheme = redundancy.scheme else { return codings.isEmpty }
        return codings.map(\.scheme) == [scheme] && codings[0].fragments.count == files.count
    }
}
