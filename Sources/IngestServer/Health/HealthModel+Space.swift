import Pinset
import ShardPlanner

/// Issues and remedies of a cluster that is running out of space.
extension HealthModel {
    private static let nearlyFullFraction = 0.9

    var spaceIssues: [HealthIssue] {
        // The capacity of an offline disk is not current.
        let unreadable = observed.offlineHolders
        let usable = observed.holders.filter {
            $0.isMember ? !isRetired($0) : !unreadable.contains($0.peer)
        }
        var issues = byPeer(usable.filter(Self.isNearlyFull)).map { peer, full in
            let isWholePeer = full.count == observed.holders.count { $0.owner == peer }
            let what = isWholePeer ? "peer \(label(peer))" : subject(full, of: peer)
            return HealthIssue(
                code: .nearlyFull,
                message: "\(what) \(isWholePeer || full.count == 1 ? "is" : "are") nearly full",
                remedy: "\(waysToFreeSpace), or run `ingest-cli rebalance`", peers: [peer],
                holders: full)
        }
        if let failure = observed.placementFailure, observed.hasQuorum {
            issues.append(
                HealthIssue(
                    code: .noCapacity, message: "uploads with default options are rejected",
                    remedy: [failure, removedPinHint].compactMap { $0 }.joined(separator: "; ")))
        }
        return issues
    }

    /// The remedy for under-replicated shards if a lack of space may be what stops their repair.
    var repairSpaceRemedy: String? {
        let unreadable = observed.offlineHolders
        let targets = observed.holders.filter { !unreadable.contains($0.peer) && !$0.isDraining }
        // Any disk of a peer can take its share of the repair.
        let full = byPeer(targets).filter { $1.allSatisfy(Self.isNearlyFull) }.map(\.key)
        guard !full.isEmpty else { return nil }
        return "repair needs free space, and \(labels(full)) \(full.count == 1 ? "is" : "are") "
            + "nearly full; \(waysToFreeSpace)"
    }

    private var waysToFreeSpace: String {
        (removedPinHint ?? "delete pins with `ingest-cli pin rm --now`") + ", or add capacity"
    }

    private var removedPinHint: String? {
        guard observed.removedByteCount > 0 else { return nil }
        return "removed pins still hold \(ByteCountText.text(observed.removedByteCount)): list "
            + "them with `ingest-cli pin ls --removed` and delete them with `ingest-cli pin rm --now`"
    }

    private static func isNearlyFull(_ member: PeerRecord) -> Bool {
        let taken = Double(member.usedByteCount) + Double(member.reservedByteCount)
        return member.capacityByteCount == 0
            || taken > nearlyFullFraction * Double(member.capacityByteCount)
    }
}
