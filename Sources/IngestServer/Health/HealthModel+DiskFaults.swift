import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Issues and notes about the disks that peers have besides their data directories.
extension HealthModel {
    /// The disks of an offline peer are covered by that peer's issue.
    var diskIssues: [HealthIssue] {
        let failed = observed.attachedDisks.filter { DiskState($0, offline: offline) == .failed }
        let starting = failed.filter { $0.disk?.fault?.kind == .starting }
        let broken = failed.filter { $0.disk?.fault?.kind != .starting }
        return broken.sorted { $0.name < $1.name }.compactMap { disk in
            disk.disk?.fault.map { issue(of: [disk], on: disk.owner, $0) }
        } + byPeer(starting).map { issue(of: $1, on: $0, DiskFailure(.starting)) }
    }

    var diskCounts: [String: Int]? {
        guard !observed.attachedDisks.isEmpty else { return nil }
        let states = observed.holders.map { DiskState($0, offline: offline) }
        return Dictionary(
            uniqueKeysWithValues: DiskState.allCases.map { state in
                (state.rawValue, states.count { $0 == state })
            })
    }

    /// Configured disks that the state does not have, and therefore has no fault for.
    var rejectedDiskIssues: [HealthIssue] {
        disks.flatMap { peer, status in
            (status.rejectedPaths ?? [:]).sorted { $0.key < $1.key }.map { path, reason in
                HealthIssue(
                    code: .diskRejected,
                    message: "server \(label(peer)) does not use its disk \(path): \(reason)",
                    remedy: "remove the path from storage.disks, or put a usable disk there: mount "
                        + "the right one, or add it with `ingestd disks add`",
                    peers: [peer])
            }
        }
    }

    var diskNotes: [String] {
        failureDomainNotes + retiredDirectoryNotes
            + disks.flatMap { notes(on: $0.disk, of: $0.peer) }
    }

    /// Repair does not crowd the remaining hosts with the files of a server that may return.
    var serverOutageRemedy: String? {
        let down = Set(observed.attachedDisks.filter { !$0.isDraining }.map(\.owner))
            .intersection(offline)
        guard observed.failureDomain == .disk, !down.isEmpty else { return nil }
        return "start \(labels(Array(down))); if the other servers already have their share of a "
            + "shard, repair restores it only until it survives one more disk failure, and then "
            + "waits until the server returns or is replaced"
    }

    /// Holders by their peers, in a stable order.
    func byPeer(_ holders: [PeerRecord]) -> [(key: PeerID, value: [PeerRecord])] {
        Dictionary(grouping: holders, by: \.owner).sorted { $0.key < $1.key }
    }

    /// Such as `disks /mnt/d1, /mnt/d2 of peer a (…Xy12abcd)`.
    func subject(_ holders: [PeerRecord], of peer: PeerID) -> String {
        let paths = holders.map { $0.disk?.path ?? "(data directory)" }.sorted()
        return "\(paths.count == 1 ? "disk" : "disks") \(paths.joined(separator: ", ")) of server "
            + label(peer)
    }

    private func issue(of disks: [PeerRecord], on peer: PeerID, _ fault: DiskFailure) -> HealthIssue
    {
        let (condition, fix) =
            switch fault.kind {
            case .missing where fault == .unlisted:
                ("is missing", "list it with `ingestd disks add` on its server")
            case .missing: ("is missing", "mount it at that path")
            case .readOnly: ("is read-only", "check its file system and remount it for writing")
            case .errors: ("returns I/O errors", "check the kernel log, the disk and its cabling")
            case .hung: ("does not respond", "check the kernel log, the disk and its controller")
            case .foreign where fault == .replaced: ("has failed", "")
            case .foreign: ("holds another disk", "mount the right disk at that path")
            case .starting: ("\(disks.count == 1 ? "is" : "are") still being checked", "")
            }
        var issue = HealthIssue(
            code: .diskFailed,
            message: "\(subject(disks, of: peer)) \(condition)"
                + (fault.detail.isEmpty ? "" : " (\(fault.detail))"),
            remedy: "wait; the server uses a disk once it has compared its files with the state",
            peers: [peer], holders: disks)
        if fault == .replaced {
            (issue.remedy, issue.command) = nextStep(forReplaced: disks[0])
        } else if fault.kind != .starting {
            (issue.remedy, issue.command) = nextStep(forFailed: disks[0], fix: fix)
        }
        return issue
    }

    private func nextStep(forFailed disk: PeerRecord, fix: String) -> (
        remedy: String, command: String?
    ) {
        let name = argument(for: disk)
        let start =
            "\(fix), and the server uses it again automatically. If it is permanently lost, "
        guard !observed.irreplaceable.contains(disk.peer) else {
            return (start + Self.lossRemedy, nil)
        }
        let replacement =
            "mount a new disk at its path and run `ingestd disks add --data DIR PATH` on that server"
        if observed.drained.contains(disk.peer) {
            let advice =
                disk.isDraining
                ? "it is drained; "
                : "the other disks already have all its data; \(start)"
            return (
                advice + "\(replacement), or delete the path from storage.disks and run",
                "ingest-cli disks rm \(name)"
            )
        }
        guard observed.canDrainOffline else {
            return (
                start + "the other disks cannot hold its files, so mount a new disk at its path, "
                    + "and on that server run",
                "ingestd disks add --data DIR PATH"
            )
        }
        return (
            start + "\(replacement), or rebuild its files on the other disks with",
            "ingest-cli disks drain \(name) --wait 48h"
        )
    }

    private func nextStep(forReplaced disk: PeerRecord) -> (remedy: String, command: String?) {
        if observed.irreplaceable.contains(disk.peer) {
            return (
                "mount the old disk at another path and add it with `ingestd disks add`. If it is "
                    + "permanently lost, " + Self.lossRemedy, nil
            )
        }
        guard observed.canDrainOffline else {
            return (
                "the other disks cannot hold its files, so add a further disk on that server with",
                "ingestd disks add --data DIR PATH"
            )
        }
        return (
            "wait; the server removes the old disk once repair has restored the protection of its data",
            nil
        )
    }

    private func notes(on status: DiskStatus, of peer: PeerID) -> [String] {
        (status.sharedFileSystems ?? []).map { paths in
            "disks \(paths.joined(separator: ", ")) of server \(label(peer)) share a file system, so "
                + "they fail together although they count as separate disks; use this only for trials"
        }
    }

    /// A peer with disks gives its data directory no capacity once it should store no shards.
    func isRetired(_ holder: PeerRecord) -> Bool {
        holder.isMember && holder.capacityByteCount == 0
            && observed.attachedDisks.contains { $0.owner == holder.peer }
    }

    private var retiredDirectoryNotes: [String] {
        observed.holders.filter { isRetired($0) && $0.copyCount > 0 && !$0.isDraining }.map {
            "the data directory of server \(label($0.peer)) takes no new shards but still has "
                + "\($0.copyCount.counting("file")); move them with `ingest-cli disks drain \($0.peer)`"
        }
    }

    private var failureDomainNotes: [String] {
        func declaring(_ domain: FailureDomain) -> [PeerID] {
            observed.members.filter { $0.failureDomain == domain }.map(\.peer)
        }
        let (host, disk) = (declaring(.host), declaring(.disk))
        guard !host.isEmpty, !disk.isEmpty else { return [] }
        return [
            "cluster.failure-domain is host on \(labels(host)) but disk on \(labels(disk)), so host "
                + "applies and no host gets two fragments of a shard; set the same value on all servers"
        ]
    }
}
