/// The response of `GET /overview`: peers and datasets without their shard lists.
package struct OverviewDocument: Equatable, Sendable, Codable {
    /// Health counts over all roots that the token may see, listed or not.
    package struct Totals: Equatable, Sendable, Codable {
        /// Number of roots by health.
        package var roots: [String: Int]
        package var shards: HealthReport.ShardCounts

        package init(roots: [String: Int], shards: HealthReport.ShardCounts) {
            self.roots = roots
            self.shards = shards
        }
    }

    /// The last log entry that the overview includes.
    package var index: UInt64
    package var time: WallTime
    /// The lowest valid value of `at`.
    package var firstIndex: UInt64
    package var peers: [PeerDocument]
    package var totals: Totals
    /// Unlike `totals`, counts a shared shard once and includes uploads and restorable roots.
    package var distinctShards = 0
    /// The totals if the peers in `without` failed.
    package var preview: Totals?
    /// Their health assumes that the peers in `without` have failed.
    package var datasets: [DatasetDocument] = []
    /// Whether more datasets match than are listed.
    package var isTruncated = false

    private enum CodingKeys: String, CodingKey {
        case index, time, peers, totals, preview, datasets
        case distinctShards = "distinct_shards"
        case firstIndex = "first_index"
        case isTruncated = "truncated"
    }

    package init(
        index: UInt64, time: WallTime, firstIndex: UInt64, peers: [PeerDocument], totals: Totals
    ) {
        self.index = index
        self.time = time
        self.firstIndex = firstIndex
        self.peers = peers
        self.totals = totals
    }
}
