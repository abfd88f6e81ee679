import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension StateView {
    /// Shards that are described while the log waits.
    private static let shardsPerRead = 2_000

    /// A range of a root's shards; `nil` if the root is not pinned.
    func shardTable(of cid: CID, from first: Int = 0, limit: Int = .max) async throws -> ShardTable?
    {
        var shards: [ShardTable.Shard] = []
        var clusterDAG: String?
        while true {
            let (start, count) = (
                first + shards.count, min(limit - shards.count, Self.shardsPerRead)
            )
            let slice = try await read { state in
                state.root(cid, as: claim, seenBy: token).map {
                    ShardTable($0, from: start, limit: count, in: state, offline: unreadable)
                }
            }
            guard var table = slice else { return nil }
            if let previous = clusterDAG, previous != table.clusterDAG {
                // Compaction or another add has replaced the shards.
                (shards, clusterDAG) = ([], nil)
                continue
            }
            clusterDAG = table.clusterDAG
            shards += table.shards
            if table.shards.count < count || shards.count == limit {
                table.shards = shards
                return table
            }
        }
    }

    /// The shards of a draft's writes. A draft has neither a root nor a cluster DAG.
    func shardTable(of draft: Draft, in dataset: Dataset) async throws -> ShardTable {
        var (shards, seen) = ([ShardTable.Shard](), Set<String>())
        for write in draft.writes {
            var (start, count) = (0, Self.shardsPerRead)
            while count == Self.shardsPerRead {
                let slice = try await read { [start] state in
                    state.shards(ofUpload: write.id, from: start, limit: Self.shardsPerRead).map {
                        ShardTable.Shard($0, number: 0, in: state, offline: unreadable)
                    }
                }
                (start, count) = (start + slice.count, slice.count)
                shards += slice.filter { seen.insert($0.cid).inserted }
            }
        }
        for number in shards.indices { shards[number].number = number }
        let policy = draft.writes.last?.policy
        var table = ShardTable(
            root: "", clusterDAG: "", name: dataset.name,
            replicationFactorMin: policy?.replicationMin ?? 0,
            replicationFactorMax: policy?.replicationMax ?? 0, shards: shards)
        table.health = try await read { $0.census(of: draft, offline: unreadable).health.rawValue }
        return table
    }
}

extension ShardTable.Shard {
    fileprivate init(
        _ record: ShardRecord, number: Int, in state: PinsetState, offline: Set<PeerID>
    ) {
        self.init(
            number: number, cid: record.description.cid.description,
            blocks: UInt64(record.description.blockCount),
            payloadBytes: UInt64(record.description.payloadByteCount),
            fileBytes: UInt64(record.description.fileByteCount),
            peers: ShardTable.Copy.holders(of: record, in: state, offline: offline))
        compressedBytes = record.description.compressedByteCount.map { UInt64($0) }
        erasure = record.codings.first?.scheme.description
    }
}

extension ShardTable {
    fileprivate init(
        _ root: RootRecord, from first: Int, limit: Int, in state: PinsetState, offline: Set<PeerID>
    ) {
        let healthy = state.replicaRange(of: root)
        let records = state.shards(
            ofUpload: root.upload, from: min(first, root.shardCount), limit: limit)
        let shards = records.enumerated().map { position, record -> Shard in
            var shard = Shard(record, number: first + position, in: state, offline: offline)
            let census = state.census(ofShard: record, in: root, offline: offline)
            shard.state = Copies(census)
            if census.misplaced > 0 { shard.isMisplaced = true }
            return shard
        }
        let policy = root.options.policy
        self.init(
            root: root.root.description, clusterDAG: root.clusterDAG.description,
            name: root.options.name, replicationFactorMin: policy.replicationMin,
            replicationFactorMax: policy.replicationMax, shards: shards)
        let condition = state.condition(of: root, offline: offline)
        health = condition.census.health.rawValue
        requiredReplicas = healthy.lowerBound
        erasure = policy.erasure?.description
        shardCount = root.shardCount
        if state.hasSeparateLayouts(root.root) { hasOtherLayouts = true }
        toleratedFailures = condition.toleratedFailures.map {
            ToleratedFailures($0)
        }
    }
}

extension ShardTable.Copies {
    /// - Parameter census: Of a single shard.
    fileprivate init(_ census: ShardCensus) {
        switch census.health {
        case .unavailable: self = .none
        case .degraded where census.underReplicated > 0: self = .tooFew
        case .degraded, .healthy: self = census.overReplicated > 0 ? .tooMany : .asWanted
        }
    }
}

extension ShardTable.Copy {
    /// A shard's replicas, followed by its fragments in order.
    static func holders(of shard: ShardRecord, in state: PinsetState, offline: Set<PeerID>)
        -> [Self]
    {
        state.files(of: shard).flatMap { file in
            file.copies.map { copy -> Self in
                var holder = Self(
                    id: state.owner(of: copy.peer).description, name: state.peerName(of: copy.peer),
                    state: !copy.isGood
                        ? "damaged" : offline.contains(copy.peer) ? "lost" : "stored")
                holder.disk = DiskReference(state.peer(copy.peer))
                if let position = file.fragmentOf {
                    holder.fragment = position.number
                    holder.file = file.description.cid.description
                }
                return holder
            }
        }
    }
}
