import ClusterCore
import Multiformats
import Pinset

/// Peers that are down or unreachable.
extension HealthModel {
    var peerIssues: [HealthIssue] {
        observed.members.filter { offline.contains($0.peer) }.map { member in
            let cause = member.status == .up ? observed.probes[member.peer]?.failure : nil
            let condition =
                cause.map { "unreachable from \(label(observed.observer)) (\($0))" } ?? "down"
            var issue = HealthIssue(
                code: cause == nil ? .peerDown : .peerUnreachable,
                message: "server \(label(member.peer)) is \(condition)",
                remedy: "start it, or restore the network connection to it", peers: [member.peer])
            if observed.probes[member.peer] == .starting {
                issue.message = "server \(label(member.peer)) is starting"
                issue.remedy = "wait; if this persists, read its log"
                return issue
            }
            // Without quorum the recorded status is stale, and peers cannot be removed.
            guard observed.hasQuorum else { return issue }
            if cause != nil {
                issue.remedy =
                    "start it; if it is running, check its cluster.advertise, DNS, the firewall and both clocks"
            } else if member.isInMaintenance {
                issue.message += " for maintenance"
                issue.remedy = "start it, or let repair begin with"
                issue.command = "ingest-cli peers maintenance --end \(argument(for: member))"
            } else {
                (issue.remedy, issue.command) = nextStep(forDown: member)
            }
            return issue
        }
    }

    /// How a command names a peer or a disk. A replacement can have the same name.
    func argument(for holder: PeerRecord) -> String {
        let isUnique =
            (observed.members + observed.attachedDisks).count { $0.name == holder.name } == 1
        let isPlain =
            holder.name.utf8.allSatisfy(Self.plainBytes.contains) && holder.name.first != "-"
        return isUnique && isPlain && !holder.name.isEmpty ? holder.name : "\(holder.peer)"
    }

    /// A shell passes these on unchanged.
    private static let plainBytes = Set(
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@+".utf8)

    /// An adoption copies nothing, so it comes first. A drain is advised only if it can finish.
    private func nextStep(forDown member: PeerRecord) -> (remedy: String, command: String?) {
        let (name, own) = (
            argument(for: member), observed.holders.filter { $0.owner == member.peer }
        )
        if observed.drained.contains(member.peer) {
            return ("it is drained; start it, or remove it with", "ingest-cli peers rm \(name)")
        }
        let hasDisks = own.contains { !$0.isMember }
        let isNeeded = observed.irreplaceable.contains(member.peer)
        let canDrain = observed.canDrainOffline && !isNeeded
        if canDrain, !own.isEmpty, own.allSatisfy(\.isDraining) {
            return ("it is draining; wait for that with", "ingest-cli status --wait 48h")
        }
        let drain = "ingest-cli peers drain \(name)"
        let alternative =
            isNeeded
            ? Self.lossRemedy : "join a replacement first, because the others cannot hold its data"
        guard hasDisks else {
            return canDrain
                ? ("start it; if it is permanently lost, run", drain)
                : ("start it; if it is permanently lost, \(alternative)", nil)
        }
        let address = record(observed.observer)?.addresses.first ?? "HOST:9096"
        return (
            "start it. If its disks are permanently lost, "
                + (canDrain ? "run `\(drain)`" : alternative)
                + ". If only its data directory is lost, restore its backup, or repeat its init "
                + "command on that server as",
            "ingestd init … --adopt --join \(address)"
        )
    }
}
