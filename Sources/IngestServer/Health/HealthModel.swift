import IngestAPI
import Multiformats
import Pinset

/// Turns observations into a health report. It performs no I/O and reads no clock.
struct HealthModel {
    let observed: HealthObservations
    let offline: Set<PeerID>

    init(_ observed: HealthObservations) {
        self.observed = observed
        offline = observed.offline
    }

    var report: HealthReport {
        let groups: [[HealthIssue]] = [
            consensusIssues, etcdStorageIssues, protectionIssues, dataIssues, placementIssues,
            recordIssues, compressionIssues, peerIssues, diskIssues, rejectedDiskIssues,
            clockIssues, drainIssues, spaceIssues, dataDirectoryIssues, modeIssues, tokenIssues,
            certificateIssues, recoveryIssues,
        ]
        let issues = groups.joined().sorted { $0.code.severity > $1.code.severity }
        let notes: [[String]] = [
            voterNotes, protectionNotes, placementNotes, recoveryNotes, unknownFileNotes,
            clockNotes, versionNotes, settingNotes, diskNotes, maintenanceNotes, uploadNotes,
            importNotes, decompressionNotes, balanceNotes, rotationNotes, encryptionNotes,
            scrubNotes, nameNotes, fileSystemNotes, labelNotes, etcdStorageNotes,
        ]
        var report = HealthReport(
            health: (issues.first?.code.severity ?? .healthy).rawValue, quorum: observed.hasQuorum,
            clusterVersion: observed.clusterVersion, issues: issues.map(\.document),
            notes: Array(notes.joined()),
            roots: observed.roots.rootCounts,
            shards: .init(observed.roots.shards),
            voters: observed.voters.members.map { voters in
                Dictionary(uniqueKeysWithValues: voters.map { ($0.key.description, $0.value) })
            })
        report.toleratedFailures = observed.roots.toleratedFailures.map { ToleratedFailures($0) }
        report.drafts = observed.drafts.counts
        report.summary = summary(of: issues)
        report.rebalancing = observed.isRebalancing ? true : nil
        report.disks = diskCounts
        report.capacity = observed.capacity
        report.automaticRedundancy = observed.automaticRedundancy
        report.distinctShards = observed.distinctShardCount
        report.codedShards = observed.codedShardCount
        return report
    }

    func record(_ id: PeerID) -> PeerRecord? {
        observed.members.first { $0.peer == id } ?? observed.attachedDisks.first { $0.peer == id }
    }

    /// The name of a peer or disk and the end of its ID, as `ingest-cli peers` shows them.
    func label(_ peer: PeerID) -> String {
        let name = record(peer)?.name ?? ""
        return name.isEmpty ? peer.description : "\(name) (…\(peer.description.suffix(8)))"
    }

    func labels(_ peers: [PeerID]) -> String { peers.map(label).sorted().joined(separator: ", ") }

    // MARK: Data

    private var dataIssues: [HealthIssue] {
        let repair =
            protectionRemedy ?? repairSpaceRemedy ?? serverOutageRemedy
            ?? "wait for repair, which replaces a down server's replicas after cluster.grace-period; if it makes "
            + "no progress, add servers or capacity, or change the redundancy with "
            + "`ingest-cli dataset set` or `pin update`"
        let shards = [
            shardIssue(
                .shardsLost, \.lost, "without an intact replica or enough fragments",
                remedy:
                    "add the data again from its source, or remove the files that `ingest-cli status NAME --lost` "
                    + "lists, and then the earlier versions; a version without lost files heals by itself; "
                    + "to list the affected pins, run",
                command: "ingest-cli pin ls -l"),
            shardIssue(
                .shardsOffline, \.offline, "unreadable",
                remedy:
                    "start or reconnect the servers\(observed.attachedDisks.isEmpty ? "" : " and disks") "
                    + "that `ingest-cli shards ROOT` marks as lost"),
            shardIssue(
                .underReplicated, \.underReplicated, "under-replicated",
                remedy: observed.hasQuorum ? repair : "restore quorum so that repair can run"),
        ]
        let corrupt = observed.roots.corrupt.sorted { $0.key < $1.key }.map { id, cids in
            let holder = record(id)
            let (noun, suspect) = holder?.isMember == false ? ("disk", "the") : ("server", "its")
            return HealthIssue(
                code: .corruptReplicas,
                message:
                    "\(noun) \(label(id)) has \(cids.count.counting("corrupt or missing replica"))",
                remedy:
                    "check \(suspect) disk; repair is automatic while the shard is readable elsewhere",
                peers: [holder?.owner ?? id], holders: holder.map { [$0] } ?? [])
        }
        return shards.compactMap { $0 } + corrupt
    }

    func shardIssue(
        _ code: HealthIssue.Code, _ count: (ShardCensus) -> Int, _ condition: String,
        remedy: String,
        command: String? = nil
    ) -> HealthIssue? {
        let roots = observed.roots.unhealthy.filter { count($0.shards) > 0 }
        let drafts = observed.drafts.unhealthy.filter { count($0.shards) > 0 }.map(\.label)
        guard !roots.isEmpty || !drafts.isEmpty else { return nil }
        var remedies: [String] = []
        let attributeCount = code == .shardsLost ? drafts.count(where: DraftID.namesAttributes) : 0
        // An outage is no reason to change a policy.
        if drafts.count > attributeCount,
            code.severity == .unavailable || observed.offlineHolders.isEmpty
        {
            remedies.append(Self.draftRemedy(for: code))
        }
        if attributeCount > 0 {
            remedies.append(
                "give up lost S3 attributes with "
                    + "`ingest-cli draft discard DATASET --draft \(DraftID.attributes)`")
        }
        let concernsRoots = !roots.isEmpty || code.severity != .unavailable
        if concernsRoots { remedies.insert(remedy, at: command == nil ? 0 : remedies.count) }
        let rescue = code == .shardsLost ? rescueRemedy : nil
        return HealthIssue(
            code: code, message: "\(count(observed.roots.shards).counting("shard")) \(condition)",
            remedy: rescue ?? remedies.joined(separator: "; "),
            command: rescue == nil && concernsRoots ? command : nil,
            roots: roots.map { NamedRoot(cid: $0.cid.description, name: $0.name) }, drafts: drafts)
    }

    /// What the remedy for roots lacks for a draft.
    static func draftRemedy(for code: HealthIssue.Code) -> String {
        switch code {
        case .shardsLost:
            "commit a draft and put its lost files again, or remove it with `ingest-cli draft discard`"
        case .shardsOffline: "for a draft, start the servers that are down or unreachable"
        default: "change a draft's policy with `ingest-cli dataset set`"
        }
    }

    private var compressionIssues: [HealthIssue] {
        guard let data = observed.unreadableCompressedData else { return [] }
        return [
            HealthIssue(
                code: .compressionUnavailable,
                message: "server \(label(observed.observer)) cannot read or write compressed data",
                remedy: data.failure, peers: [observed.observer], roots: data.roots,
                drafts: data.drafts)
        ]
    }

    /// The data stays readable, so this is no issue.
    private var decompressionNotes: [String] {
        let count = observed.stalledDecompressionCount
        guard count > 0 else { return [] }
        return [
            "the decompression of \(count.counting("dataset")) waits for free space or quota; add "
                + "some, or run `ingest-cli dataset set NAME --compress`"
        ]
    }

    // MARK: Peers

    private var versionNotes: [String] {
        guard observed.clusterVersion < ClusterVersion.newest else { return [] }
        return [
            "cluster version \(ClusterVersion.newest) is not active yet; it activates once every "
                + "server is up, upgraded and not held back by cluster.max-version"
        ]
    }

    private var scrubNotes: [String] {
        let late = Set(disks.flatMap { ($0.disk.scrubs ?? [:]).filter(\.value.isOverdue).keys })
        let holders = observed.holders.map(\.peer).filter { late.contains($0.description) }
        guard !holders.isEmpty else { return [] }
        return [
            "the scrub of \(labels(holders)) is far behind storage.scrub-period, so corrupt files can "
                + "go unnoticed; raise storage.scrub-rate or the period"
        ]
    }

    private var maintenanceNotes: [String] {
        observed.members.compactMap { member in
            member.maintenanceEnd.map {
                "server \(label(member.peer)) is in maintenance until "
                    + "\(WallTime(milliseconds: $0.millisecondsSinceEpoch)); if it is down, its files "
                    + "and its vote are not replaced before then"
            }
        }
    }

    private var modeIssues: [HealthIssue] {
        guard observed.isReadOnly else { return [] }
        return [
            HealthIssue(
                code: .readOnly, message: "the cluster is read-only",
                remedy: "to allow writes, run", command: "ingest-cli read-only off")
        ]
    }
}
