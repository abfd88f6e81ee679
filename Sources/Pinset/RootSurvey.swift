import Multiformats

/// The health of all roots, collected in slices so that the log does not wait for a full scan.
package struct RootSurvey: Equatable, Sendable {
    package struct Root: Equatable, Sendable {
        package var cid: CID
        package var name: String
        package var shards: ShardCensus

        package init(cid: CID, name: String, shards: ShardCensus) {
            self.cid = cid
            self.name = name
            self.shards = shards
        }
    }

    package var rootCount = 0
    /// Roots whose policy allows only one replica.
    package var singleReplicaCount = 0
    /// A shard that several roots share counts once for each.
    package var shards = ShardCensus()
    /// Ordered by CID.
    package var unhealthy: [Root] = []
    /// Shards with a corrupt or missing file, by the peer that holds the file.
    package var corrupt: [PeerID: Set<CID>] = [:]

    package init() {}

    package mutating func add(_ slice: RootSurvey) {
        rootCount += slice.rootCount
        singleReplicaCount += slice.singleReplicaCount
        shards.add(slice.shards)
        unhealthy += slice.unhealthy
        for (peer, cids) in slice.corrupt { corrupt[peer, default: []].formUnion(cids) }
    }
}

extension PinsetState {
    /// Surveys whole roots after `cursor` until it has seen at least `shardLimit` shards.
    ///
    /// - Returns: The slice, and the cursor of the next one or `nil` at the end.
    package func survey(
        after cursor: CID?, shardLimit: Int, offline: Set<PeerID>
    ) -> (slice: RootSurvey, next: CID?) {
        var slice = RootSurvey()
        let start = cursor.map { last in sortedRoots.partitionPoint { $0 <= last } } ?? 0
        for cid in sortedRoots[start...] {
            guard let root = roots[cid], let records = allShards(ofRoot: cid) else { continue }
            let replicas = replicaRange(of: root)
            let census = ShardCensus(records, replicas: replicas, offline: offline)
            slice.rootCount += 1
            slice.shards.add(census)
            if replicas.upperBound == 1 { slice.singleReplicaCount += 1 }
            if census.health != .healthy {
                slice.unhealthy.append(.init(cid: cid, name: root.options.name, shards: census))
            }
            for shard in records {
                for copy in shard.copies where !copy.isGood {
                    slice.corrupt[copy.peer, default: []].insert(shard.description.cid)
                }
            }
            if slice.shards.total >= shardLimit { return (slice, cid) }
        }
        return (slice, nil)
    }
}
