import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension HealthModel {
    private static let runbook = "\"Recover in place\" in the manual"

    var recoveringPeers: [PeerID] { disks.filter { $0.disk.recovery != nil }.map(\.peer) }

    /// The names of the disks that a pending recovery has not seen, and that are still absent.
    var unseenDisks: [String] {
        let known = Set(observed.holders.map(\.peer.description))
        let all = disks.flatMap { $0.disk.recovery?.unseen ?? [:] }
        return Set(all.filter { !known.contains($0.key) }.map(\.value)).sorted()
    }

    var recoveryIssues: [HealthIssue] {
        let affected = disks.filter { $0.disk.recovery?.missing.isEmpty == false }
        guard !affected.isEmpty else { return [] }
        let statuses = affected.compactMap(\.disk.recovery)
        let items = Set(statuses.flatMap(\.missing))
        let count = statuses.map(\.missingCount).max() ?? 0
        let total = count > items.count ? " (\(count) items in all)" : ""
        let changes = items.filter { $0.isChange == true }.map(\.name).sorted()
        let listed =
            changes.prefix(5).joined(separator: ", ")
            + (changes.count > 5 ? " and \(changes.count - 5) more" : "")
        let kinds =
            changes.isEmpty
            ? "data" : "changes (\(listed))" + (changes.count < items.count ? " and data" : "")
        return [
            HealthIssue(
                code: .unrecoveredData,
                message: "the disks have \(kinds) that the recovered state lacks\(total)",
                remedy:
                    "repeat the recovery with all disks, as in \(Self.runbook); if the rest is not needed, run "
                    + "`ingest-cli recovery finish --force`, which can make it unrecoverable",
                peers: affected.map(\.peer),
                roots: items.compactMap { item in
                    item.root.map { NamedRoot(cid: $0, name: item.name) }
                },
                drafts: items.filter { $0.root == nil && $0.isChange == nil }.map(\.name).sorted())
        ]
    }

    var recoveryNotes: [String] {
        guard !recoveringPeers.isEmpty else { return [] }
        return [
            "a recovery is pending on \(labels(recoveringPeers)), so nothing expires and only "
                + "`--now` frees space; add any unseen disk that still exists, check the data, then run "
                + "`ingest-cli recovery finish`"
        ]
    }

    var unknownFileNotes: [String] {
        disks.filter { $0.disk.unknownShardCount > 0 }.map { peer, disk in
            let hasDisks = observed.attachedDisks.contains { $0.owner == peer }
            return
                "server \(label(peer)) has set aside \(disk.unknownShardCount.counting("shard file")) in "
                + "the folder 'unknown' of its data directory\(hasDisks ? " or disks" : ""); they may be "
                + "the only copy of data that is newer than the state, see \"Unknown files\" in the manual"
        }
    }

    /// Replaces the advice to give up lost data while its blocks may still be on a disk.
    var rescueRemedy: String? {
        guard disks.contains(where: { $0.disk.recovery != nil || $0.disk.unknownShardCount > 0 })
        else { return nil }
        let unseen =
            recoveringPeers.isEmpty
            ? ""
            : "add any disk that the recovery has not seen with `ingestd disks add`; otherwise "
        return unseen
            + "the data may be in files that the state does not list; follow \(Self.runbook) first"
            + ", and if the data is still missing, \"Recover a dataset with lost shards\""
    }
}
