import ClusterCore
import Foundation
import ImportPipeline
import IngestAPI
import Pinset
import PosixIO
import Telemetry

/// The metrics of the daemon by their stable names.
struct DaemonMetrics: Sendable {
    let registry = MetricsRegistry()

    private static let requests = "ingestd_http_requests_total"
    private static let requestSeconds = "ingestd_http_request_seconds_total"
    private static let receivedBytes = "ingestd_upload_received_bytes_total"
    private static let sentBytes = "ingestd_read_sent_bytes_total"
    private static let uploads = "ingestd_uploads_total"
    private static let abandonedUploads = "ingestd_uploads_abandoned_total"
    private static let openUploads = "ingestd_uploads_open"
    private static let activeUploads = "ingestd_uploads_active"
    private static let corruptBlocks = "ingestd_read_corrupt_blocks_total"
    private static let capacity = "ingestd_storage_capacity_bytes"
    private static let used = "ingestd_storage_used_bytes"
    private static let reserved = "ingestd_storage_reserved_bytes"
    private static let peers = "ingestd_peers"
    private static let shortShards = "ingestd_shards_short"
    private static let damagedCopies = "ingestd_copies_damaged"
    private static let scrubEnd = "ingestd_scrub_end_timestamp_seconds"
    private static let certificateEnd = "ingestd_certificate_end_timestamp_seconds"
    private static let backup = "ingestd_backup_timestamp_seconds"
    private static let health = "ingestd_health"
    private static let healthIssues = "ingestd_health_issues"
    private static let rootsByHealth = "ingestd_roots_by_health"
    private static let unavailableShards = "ingestd_shards_unavailable"
    private static let backupsEnabled = "ingestd_backup_enabled"
    private static let build = "ingestd_build_info"
    private static let roots = "ingestd_roots"
    private static let shards = "ingestd_shards"
    private static let appliedIndex = "ingestd_log_applied_index"
    private static let residentMemory = "process_resident_memory_bytes"
    private static let allocatedMemory = "process_heap_allocated_bytes"
    private static let openFiles = "process_open_fds"

    init() {
        for (name, kind, help) in [
            (Self.requests, MetricsRegistry.Kind.counter, "Requests by method, route and status."),
            (Self.requestSeconds, .counter, "Seconds spent handling requests, by route."),
            (Self.receivedBytes, .counter, "Upload body bytes received."),
            (Self.sentBytes, .counter, "Content bytes sent to clients."),
            (Self.uploads, .counter, "Finished uploads coordinated by this peer, by outcome."),
            (
                Self.abandonedUploads, .counter,
                "Uploads aborted after their lease expired."
            ),
            (Self.openUploads, .gauge, "Open uploads coordinated by this peer."),
            (Self.activeUploads, .gauge, "Uploads currently receiving data."),
            (Self.corruptBlocks, .counter, "Blocks that did not match their CID when read."),
            (Self.capacity, .gauge, "This peer's capacity for shards."),
            (Self.used, .gauge, "Size of the shard files on this peer."),
            (Self.reserved, .gauge, "Space reserved for shards being written."),
            (Self.peers, .gauge, "Members by state: up, draining or down."),
            (
                Self.shortShards, .gauge,
                "Shards waiting for this peer to add a replica. Sum over peers for the cluster total."
            ),
            (Self.damagedCopies, .gauge, "Corrupt or missing replicas on this peer."),
            (Self.scrubEnd, .gauge, "Unix time of the last completed scrub; 0 if none."),
            (
                Self.certificateEnd, .gauge,
                "Unix time at which the API certificate expires; 0 without TLS."
            ),
            (Self.backup, .gauge, "Unix time of the latest scheduled backup; 0 if none."),
            (Self.backupsEnabled, .gauge, "1 if this peer makes scheduled backups."),
            (
                Self.health, .gauge,
                "1 for the current cluster state: healthy, degraded or unavailable."
            ),
            (Self.healthIssues, .gauge, "Issues in this peer's health report, by code."),
            (
                Self.rootsByHealth, .gauge,
                "Pinned roots by state: healthy, degraded or unavailable."
            ),
            (
                Self.unavailableShards, .gauge,
                "Shards without a readable replica, counted per root."
            ),
            (Self.build, .gauge, "Always 1, labelled with the daemon version."),
            (Self.roots, .gauge, "Pinned roots."),
            (Self.shards, .gauge, "Shards in the cluster."),
            (Self.appliedIndex, .gauge, "Index of the last applied log entry."),
            (Self.residentMemory, .gauge, "Resident memory."),
            (
                Self.allocatedMemory, .gauge,
                "Allocated heap memory, excluding free pages that the allocator retains."
            ),
            (Self.openFiles, .gauge, "Open file descriptors."),
        ] { registry.declare(name, kind, help) }
    }

    func received(_ byteCount: Int) { registry.add(Self.receivedBytes, Double(byteCount)) }

    func sent(_ byteCount: Int) { registry.add(Self.sentBytes, Double(byteCount)) }

    func foundCorruptBlock() { registry.add(Self.corruptBlocks) }

    func backedUp(at seconds: Int64) {
        registry.set(Self.backupsEnabled, 1)
        registry.set(Self.backup, Double(seconds))
    }

    func uploadAbandoned() { registry.add(Self.abandonedUploads) }

    func answered(method: String, route: String, status: Int, seconds: Double) {
        registry.add(
            Self.requests,
            labels: [("method", method), ("route", route), ("status", String(status))])
        registry.add(Self.requestSeconds, seconds, labels: [("route", route)])
    }

    func record(_ report: HealthReport) {
        for state in Health.allCases.map(\.rawValue) {
            let labels = [("state", state)]
            registry.set(Self.health, report.health == state ? 1 : 0, labels: labels)
            registry.set(Self.rootsByHealth, Double(report.roots[state] ?? 0), labels: labels)
        }
        for code in HealthIssue.Code.allCases.map(\.rawValue) {
            let count = report.issues.count { $0.code == code }
            registry.set(Self.healthIssues, Double(count), labels: [("code", code)])
        }
        registry.set(Self.unavailableShards, Double(report.shards.unavailable))
    }

    /// Reads the gauges and writes everything out.
    func text(
        peer: LocalPeer, scrubber: Scrubber, activeUploadCount: Int, certificateEnd: Int?,
        monitor: HealthMonitor
    ) async throws -> String {
        record(try await monitor.report(refresh: false))
        registry.set(Self.activeUploads, Double(activeUploadCount))
        let id = peer.id
        let endings = await peer.driver.endings(of: id)
        for ending in UploadRecord.Ending.allCases {
            registry.set(
                Self.uploads, Double(endings[ending] ?? 0),
                labels: [("outcome", ending.rawValue)])
        }
        let figures = try await peer.driver.read { state in
            (
                state.peer(id), Double(state.rootCount), Double(state.shardCount),
                Double(state.appliedIndex.rawValue),
                Double(state.allOpenUploads.count { $0.options.coordinator == id }),
                state.copyFigures(of: id), state.members
            )
        }
        let (copies, members) = (figures.5, figures.6)
        registry.set(Self.shortShards, Double(copies.short))
        registry.set(Self.damagedCopies, Double(copies.damaged))
        for state in ["up", "draining", "down"] {
            registry.set(
                Self.peers, Double(members.count { $0.stateName == state }),
                labels: [("state", state)])
        }
        registry.set(Self.scrubEnd, scrubber.state.endedAt?.timeIntervalSince1970 ?? 0)
        if let certificateEnd { registry.set(Self.certificateEnd, Double(certificateEnd)) }
        registry.set(Self.build, 1, labels: [("version", Version.text)])
        registry.set(Self.capacity, Double(figures.0?.capacityByteCount ?? 0))
        registry.set(Self.used, Double(figures.0?.usedByteCount ?? 0))
        registry.set(Self.reserved, Double(figures.0?.reservedByteCount ?? 0))
        registry.set(Self.roots, figures.1)
        registry.set(Self.shards, figures.2)
        registry.set(Self.appliedIndex, figures.3)
        registry.set(Self.openUploads, figures.4)
        registry.set(Self.residentMemory, Double(ProcessFigures.residentByteCount))
        registry.set(Self.allocatedMemory, Double(ProcessFigures.allocatedByteCount))
        registry.set(Self.openFiles, Double(ProcessFigures.openFileCount))
        return registry.text()
    }
}
