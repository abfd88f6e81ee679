/// The response of `/compact`: the latest compaction that was requested on a peer.
///
/// Byte counts are block bytes of one replica. A dry run reports what a real one would do.
package struct CompactionReport: Codable, Equatable, Sendable {
    package static let path = "/compact"

    package var all = false
    package var dryRun = false
    package var running = false
    /// Shards that were rewritten.
    package var shards = 0
    package var copiedBytes = 0
    package var reclaimedBytes = 0
    /// Shards that were skipped because an open upload uses them or a version needs repair.
    package var postponedShards = 0
    package var error: String?

    enum CodingKeys: String, CodingKey {
        case all, running, shards, error
        case dryRun = "dry_run"
        case copiedBytes = "copied_bytes"
        case reclaimedBytes = "reclaimed_bytes"
        case postponedShards = "postponed_shards"
    }

    package init() {}
}
