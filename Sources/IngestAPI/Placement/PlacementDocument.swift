/// Where everything is, as `GET /placement` shows it: now, or after an earlier command of the log.
package struct PlacementDocument: Equatable, Sendable, Codable {
    /// The last command that it has.
    package var index: UInt64
    /// The log's time then.
    package var time: WallTime
    /// The earliest `index` that can be asked for with `at`.
    package var firstIndex: UInt64
    package var peers: [PeerDocument]
    package var roots: [ShardTable]
    /// Roots that are not in `roots`, because the answer would be too long.
    package var omittedRoots: Int

    private enum CodingKeys: String, CodingKey {
        case index, time, peers, roots
        case firstIndex = "first_index"
        case omittedRoots = "omitted_roots"
    }

    package init(
        index: UInt64, time: WallTime, firstIndex: UInt64, peers: [PeerDocument],
        roots: [ShardTable], omittedRoots: Int
    ) {
        self.index = index
        self.time = time
        self.firstIndex = firstIndex
        self.peers = peers
        self.roots = roots
        self.omittedRoots = omittedRoots
    }
}
