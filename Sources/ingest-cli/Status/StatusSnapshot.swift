import IngestAPI
import IngestClient
import ShardPlanner

/// What `status` shows, for the cluster or for one pin.
struct StatusSnapshot {
    let peers: [PeerDocument]
    private(set) var pin: GlobalPinInfo?
    /// Empty if no peer has a disk.
    private var disks: [DiskDocument] = []
    private(set) var dataset: DatasetDocument?
    private(set) var report: HealthReport?
    private(set) var usage: [UsageDocument] = []
    /// `nil` for the pin of a shard or cluster DAG, which has no shard table.
    private(set) var shards: HealthReport.ShardCounts?

    /// - Parameter root: A CID or a reference, which `owner` qualifies.
    init(root: String?, owner: String?, from client: ServiceClient) async throws {
        guard let root else {
            async let listed = client.peers()
            let report = try await client.healthReport()
            peers = try await listed
            self.report = report
            if peers.haveDisks, !isRestricted { disks = try await client.disks() }
            shards = report.shards
            do {
                usage = try await client.usage()
            } catch ClientError.refused(let document) where document.status == 503 {
                // A peer that is not a member still reports the cluster's status.
            }
            return
        }
        // Listing the peers makes the daemon probe them, so the pin's status is current.
        peers = try await client.peers()
        pin = try await client.pin(root, owner: owner)
        do {
            dataset = try await client.dataset(root, owner: owner)
            shards = dataset?.shards
        } catch ClientError.refused(let document) where document.status == 404 {
            shards = nil
        }
    }

    /// The token is limited to datasets, and the report covers only those.
    var isRestricted: Bool { report?.isRestricted == true }

    var isUnavailable: Bool { pin?.health == "unavailable" || shards?.unavailable ?? 0 > 0 }

    /// What `--wait` is still waiting for.
    var pendingWork: [String] {
        var work: [String] = []
        if belowMinimum > 0 {
            work.append("\(belowMinimum.counting("shard")) still under-replicated")
        } else if let count = shards?.misplaced {
            work.append("\(count.counting("shard")) still misplaced")
        } else if let health = pin?.health, health != "healthy" {
            work.append("the pin is still \(health)")
        }
        if let conversion { work.append(conversion) }
        guard pin == nil, !isRestricted else { return work }
        let stalls = report?.issues.filter { $0.code == "drain_stalled" } ?? []
        let stalled = stalls.flatMap(\.peers)
        let draining = peers.filter { $0.storage?.isSpare == false && !stalled.contains($0.id) }
        // The disks of a draining peer are covered by its line.
        let emptying = Set(peers.filter { $0.storage?.isSpare != nil }.map(\.id))
        let stalledDisks = stalls.flatMap { $0.disks?.map(\.id) ?? $0.peers }
        let drainingDisks = disks.filter {
            $0.isSpare == false && !emptying.contains($0.peer) && !stalledDisks.contains($0.id)
        }
        return work + stalls.map(\.message) + drainingDisks.map { "\($0.label) is still draining" }
            + draining.map { "\(peerText($0.id, $0.peername)) is still draining" }
    }

    /// Where the stored shards differ from the dataset's policy.
    var policyLines: [String] {
        var lines = (dataset?.sharedRedundancy ?? []).map {
            "\($0.erasure == nil ? "replicas" : "erasure code") in effect for shared shards: \($0)"
        }
        if let conversion { lines.append(conversion) }
        if let count = dataset?.pendingCompressionShards {
            lines.append("\(count.counting("shard")) still to compress or decompress")
        }
        return lines
    }

    static func usageTable(_ usage: [UsageDocument]) -> TextTable? {
        guard !usage.isEmpty else { return nil }
        let head = ["OWNER", "USED", "REMOVED", "QUOTA"]
        var table = TextTable(head)
        table.terminalLayout = TerminalLayout(columns: head, elastic: ["OWNER"])
        table.rightAligned = [1, 2, 3]
        for owner in usage {
            let sizes = [owner.usedBytes, owner.removedBytes, owner.quotaBytes].map {
                $0.map { ByteCountText.text($0) } ?? "-"
            }
            table.add([owner.name ?? owner.owner] + sizes)
        }
        return table
    }

    private var conversion: String? {
        guard let count = dataset?.convertingShards, count > 0 else { return nil }
        return "\(count.counting("shard")) still to convert"
    }

    private var belowMinimum: Int { shards.map { $0.unavailable + $0.underReplicated } ?? 0 }
}
