/// Every exported metric. Names and labels are stable; `docs/reference/metrics.md` is generated from them.
package enum MetricFamily: String, CaseIterable, Sendable {
    case requests = "ingestd_http_requests_total"
    case requestSeconds = "ingestd_http_request_seconds_total"
    case receivedBytes = "ingestd_upload_received_bytes_total"
    case sentBytes = "ingestd_read_sent_bytes_total"
    case uploads = "ingestd_uploads_total"
    case abandonedUploads = "ingestd_uploads_abandoned_total"
    case openUploads = "ingestd_uploads_open"
    case activeUploads = "ingestd_uploads_active"
    case corruptBlocks = "ingestd_read_corrupt_blocks_total"
    case capacity = "ingestd_storage_capacity_bytes"
    case used = "ingestd_storage_used_bytes"
    case reserved = "ingestd_storage_reserved_bytes"
    case peers = "ingestd_peers"
    case shortShards = "ingestd_shards_short"
    case damagedCopies = "ingestd_copies_damaged"
    case scrubEnd = "ingestd_scrub_end_timestamp_seconds"
    case certificateEnd = "ingestd_certificate_end_timestamp_seconds"
    case backupTime = "ingestd_backup_timestamp_seconds"
    case health = "ingestd_health"
    case healthIssues = "ingestd_health_issues"
    case rootsByHealth = "ingestd_roots_by_health"
    case draftsByHealth = "ingestd_drafts_by_health"
    case unavailableShards = "ingestd_shards_unavailable"
    case backupEnabled = "ingestd_backup_enabled"
    case build = "ingestd_build_info"
    case roots = "ingestd_roots"
    case shards = "ingestd_shards"
    case appliedIndex = "ingestd_log_applied_index"
    case memoryBudget = "ingestd_memory_budget_bytes"
    case residentMemory = "process_resident_memory_bytes"
    case allocatedMemory = "process_heap_allocated_bytes"
    case openFiles = "process_open_fds"
    case requestDuration = "ingestd_http_request_duration_seconds"
    case commitDuration = "ingestd_commit_duration_seconds"
    case logCommitDuration = "ingestd_log_commit_duration_seconds"
    case fsyncDuration = "ingestd_fsync_duration_seconds"
    case transferDuration = "ingestd_shard_transfer_duration_seconds"
    case deliveries = "ingestd_shard_deliveries_total"
    case codedShards = "ingestd_shards_erasure_coded"
    case fragments = "ingestd_fragments"
    case toleratedFailures = "ingestd_tolerated_failures"
    case draftBatches = "ingestd_draft_batches_total"
    case draftRequests = "ingestd_draft_requests_total"
    case draftConflicts = "ingestd_draft_conflicts_total"
    case workerBacklog = "ingestd_worker_backlog"
    case workerErrors = "ingestd_worker_errors_total"

    package enum Kind: String, Sendable {
        case counter, gauge, histogram
    }

    package var name: String { rawValue }

    /// Follows from Prometheus' naming conventions.
    package var kind: Kind {
        if name.hasSuffix("_duration_seconds") { return .histogram }
        return name.hasSuffix("_total") ? .counter : .gauge
    }

    package var help: String {
        switch self {
        case .requests: "Requests by method, route and status."
        case .requestSeconds: "Seconds spent handling requests, by route."
        case .receivedBytes: "Upload body bytes received."
        case .sentBytes: "Content bytes sent to clients."
        case .uploads: "Finished uploads coordinated by this peer, by outcome."
        case .abandonedUploads: "Uploads aborted after their lease expired."
        case .openUploads: "Open uploads coordinated by this peer."
        case .activeUploads: "Uploads currently receiving data."
        case .corruptBlocks: "Blocks that did not match their CID when read."
        case .capacity: "This peer's capacity for shards."
        case .used: "Size of the shard files on this peer."
        case .reserved: "Space reserved for shards being written."
        case .peers: "Members by state: up, draining or down."
        case .shortShards:
            "Shards waiting for this peer to add a replica. Sum over peers for the cluster total."
        case .damagedCopies: "Corrupt or missing replicas on this peer."
        case .scrubEnd: "Unix time of the last completed scrub; 0 if none."
        case .certificateEnd: "Unix time at which the API certificate expires; 0 without TLS."
        case .backupTime: "Unix time of the latest scheduled backup; 0 if none."
        case .health: "1 for the current cluster state: healthy, degraded or unavailable."
        case .healthIssues: "Issues in this peer's health report, by code."
        case .rootsByHealth: "Pinned roots by state: healthy, degraded or unavailable."
        case .draftsByHealth: "Drafts by state: healthy, degraded or unavailable."
        case .unavailableShards: "Shards without a readable replica, counted per root and draft."
        case .backupEnabled: "1 if this peer makes scheduled backups."
        case .build: "Always 1, labelled with the daemon version."
        case .roots: "Pinned roots."
        case .shards: "Shards in the cluster."
        case .appliedIndex: "Index of the last applied log entry."
        case .memoryBudget: "The effective value of data.memory."
        case .residentMemory: "Resident memory."
        case .allocatedMemory:
            "Allocated heap memory, excluding free pages that the allocator retains. Up to a minute old."
        case .openFiles: "Open file descriptors."
        case .requestDuration: "Time until the response starts, by method and route."
        case .commitDuration: "Time from an upload's last byte until its root is committed."
        case .logCommitDuration: "Time from proposing a command until this peer has applied it."
        case .fsyncDuration: "Duration of fsync calls, excluding those of SQLite and etcd."
        case .transferDuration:
            "Duration of successful shard transfers, by direction: send or receive."
        case .deliveries: "Replicas and fragments delivered by uploads, by source: stream or spool."
        case .codedShards: "Shards in the cluster that have fragments."
        case .fragments: "Erasure-coded fragments on this peer."
        case .toleratedFailures:
            "Further failures that every readable shard survives, by domain: host or zone. -1 without such shards."
        case .draftBatches: "Batches that this peer has written to drafts."
        case .draftConflicts: "Draft batches that the log refused because of a concurrent change."
        case .draftRequests: "Requests in the draft batches of this peer."
        case .workerBacklog: "Items waiting for a background job, by worker."
        case .workerErrors: "Errors of a background job, by worker."
        }
    }
}
