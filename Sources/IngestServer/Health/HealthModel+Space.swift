import Pinset
import ShardPlanner

/// Issues and remedies of a cluster that is running out of space.
extension HealthModel {
    private static let nearlyFullFraction = 0.9

    var spaceIssues: [HealthIssue] {
        var issues = observed.members.filter(Self.isNearlyFull).map { member in
            HealthIssue(
                code: .nearlyFull, message: "peer \(label(member.peer)) is nearly full",
                remedy: "\(waysToFreeSpace), or run `ingest-cli rebalance`", peers: [member.peer])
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
        let targets = observed.members.filter { !offline.contains($0.peer) && !$0.isDraining }
        let full = targets.filter(Self.isNearlyFull).map(\.peer)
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
