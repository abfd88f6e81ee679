import IngestAPI
import Pinset
import ShardPlanner

/// Shards that have enough replicas or fragments, but in places that protect them less.
extension HealthModel {
    var placementIssues: [HealthIssue] {
        let down = Array(Set(observed.attachedDisks.map(\.owner)).intersection(offline))
        if down.isEmpty, !fullServers.isEmpty { return fullServerIssue.map { [$0] } ?? [] }
        let remedy =
            !down.isEmpty
            ? "start \(labels(down)), so that repair can spread the data that was written meanwhile"
            : "wait for repair to move them; if it makes no progress, start, extend or remove the servers "
                + "that are down or full, correct peer.host and peer.zone, or change the allocations "
                + "with `ingest-cli pin update`"
        let condition = "on a shared host or zone, or on a server that their policy excludes"
        return shardIssue(.misplaced, \.misplaced, condition, remedy: remedy).map { [$0] } ?? []
    }

    /// A dataset may have another redundancy than the default, for which only the disks tell.
    private var fullServers: [String] {
        guard observed.fullServers.isEmpty else { return observed.fullServers }
        return byPeer(observed.holders).filter { $1.allSatisfy(Self.isNearlyFull) }.map {
            label($0.key)
        }
    }

    private var fullServerIssue: HealthIssue? {
        let names = CapacityDocument.list(fullServers)
        let canMove = observed.capacity?.bytesAfterRebalance != nil
        var issue = shardIssue(
            .misplaced, \.misplaced, "misplaced (no space on \(names))",
            remedy: canMove
                ? "move other files away from \(names); to preview that, run"
                : "add space to \(names), add a server, or delete data; repair then spreads the shards. To plan that, run",
            command: canMove ? "ingest-cli rebalance" : "ingest-cli capacity")
        issue?.isIndependent = true
        return issue
    }

    /// Labels that differ only in case are probably meant to be the same.
    var labelNotes: [String] {
        func notes(_ labels: [String], setting: String, noun: String) -> [String] {
            Dictionary(grouping: Set(labels)) { $0.lowercased() }.values.filter { $0.count > 1 }.map
            {
                "the \(noun) \(CapacityDocument.list($0.sorted())) differ only in case, but count "
                    + "as separate; if they are the same, correct \(setting)"
            }.sorted()
        }
        return notes(observed.members.compactMap(\.zone), setting: "peer.zone", noun: "zones")
            + notes(observed.members.compactMap(\.host), setting: "peer.host", noun: "hosts")
    }

    var placementNotes: [String] {
        let (onHost, inZone) = (
            observed.roots.shardsSharingAHost, observed.roots.shardsNeedingEveryZone
        )
        var notes: [String] = []
        if onHost > 0, observed.failureDomain == .disk {
            notes.append(
                "\(onHost.counting("shard")) would not survive the loss of a server, and no other "
                    + "placement would; add a server, or use more parity fragments, such as 8+4 on "
                    + "three servers")
        } else if onHost > 0 {
            notes.append(
                "\(onHost.counting("shard")) with several replicas or fragments on one host: no "
                    + "other host is allowed or exists; add a host, or correct peer.host")
        }
        if inZone > 0, observed.roots.hasZoneAlternative {
            notes.append(
                "\(inZone.counting("shard")) would not survive the loss of a zone; that is possible "
                    + "only at the cost of a server, so add servers to the smaller zones, or use more "
                    + "parity fragments")
        } else if inZone > 0 {
            notes.append(
                "\(inZone.counting("shard")) would not survive the loss of a zone, and no other "
                    + "placement would; add a zone, or use replicas or more parity fragments")
        }
        return notes
    }
}
