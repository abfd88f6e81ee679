import Pinset
import ShardPlanner

/// Issues and remedies of a cluster that is running out of space.
extension HealthModel {
    var spaceIssues: [HealthIssue] {
        // The capacity of an offline disk is not current.
        let unreadable = observed.offlineHolders
        let usable = observed.holders.filter {
            $0.isMember ? !isRetired($0) : !unreadable.contains($0.peer)
        }
        let hasSpare = usable.contains { $0.freeByteCount > $0.capacityByteCount / 4 }
        var issues = byPeer(usable.filter(Self.isNearlyFull)).map { peer, full in
            let isWholePeer = full.count == observed.holders.count { $0.owner == peer }
            let what = isWholePeer ? "server \(label(peer))" : subject(full, of: peer)
            let canMove = hasSpare && !full.allSatisfy { observed.unrelievable.contains($0.peer) }
            return HealthIssue(
                code: .nearlyFull,
                message: "\(what) \(isWholePeer || full.count == 1 ? "is" : "are") nearly full",
                remedy: canMove
                    ? "\(waysToFreeSpace), or move files; to preview that, run" : usageStep.remedy,
                command: canMove ? "ingest-cli rebalance" : usageStep.command, peers: [peer],
                holders: full)
        }
        if let failure = observed.placementFailure, observed.hasQuorum {
            let uploads = failure.sparesSmallUploads ? "large uploads" : "uploads"
            issues.append(
                HealthIssue(
                    code: .noCapacity,
                    message: "\(uploads) with default options are rejected for lack of "
                        + (failure.lacksSpace ? "free space" : "servers or disks"),
                    remedy: failure.lacksSpace ? usageStep.remedy : failure.text,
                    command: failure.lacksSpace ? usageStep.command : nil,
                    isIndependent: failure.lacksSpace))
        }
        return issues
    }

    /// An outage distorts the estimate, and is no time to move files.
    var balanceNotes: [String] {
        if observed.isRebalancing {
            return ["rebalancing is enabled; `ingest-cli rebalance` shows what is left to move"]
        }
        guard observed.offlineHolders.isEmpty, let capacity = observed.capacity,
            let rebalanced = capacity.bytesAfterRebalance
        else { return [] }
        return [
            "a rebalance would raise what fits from \(ByteCountText.text(capacity.protectedBytes)) "
                + "to \(ByteCountText.text(rebalanced)); preview it with `ingest-cli rebalance`"
        ]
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

    /// Idle data comes first, because discarding it needs no hardware and loses no version.
    private var idleHint: String { observed.idleData.text.map { "\($0); otherwise " } ?? "" }

    private var usageStep: (remedy: String, command: String) {
        guard observed.removedByteCount > 0 else {
            return (
                idleHint + "add capacity, or delete data; to see who uses the space, run",
                "ingest-cli status"
            )
        }
        return (
            idleHint
                + "add capacity, or delete removed pins with `ingest-cli pin rm --now --removed`; they still hold "
                + "\(ByteCountText.text(observed.removedByteCount)). To list them, run",
            "ingest-cli pin ls -l --removed"
        )
    }

    private var waysToFreeSpace: String {
        idleHint
            + (removedPinHint
                ?? "remove versions with `ingest-cli prune` or `ingest-cli dataset rm`")
            + ", or add capacity"
    }

    private var removedPinHint: String? {
        guard observed.removedByteCount > 0 else { return nil }
        return "removed pins still hold \(ByteCountText.text(observed.removedByteCount)): list "
            + "them with `ingest-cli pin ls --removed` and delete them with `ingest-cli pin rm --now --removed`"
    }

    static func isNearlyFull(_ member: PeerRecord) -> Bool {
        member.capacityByteCount == 0 || member.spareByteCount < 0
    }
}
