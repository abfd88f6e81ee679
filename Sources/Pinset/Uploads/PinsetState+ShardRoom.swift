import ShardPlanner

extension PinsetState {
    /// Whether the shards of an upload end early where space is scarce. A request that specifies the
    /// shard size gets exactly those shards, and the writes that free space have the reserve.
    package func shrinksShards(of options: UploadOptions) -> Bool {
        options.purpose == .content && options.shardLimitByteCount != nil
            && options.request?.setsShardLimit == false && reserveAccess(of: options) == .none
    }

    /// The open uploads that hold a reservation, except spare ones.
    package var reservingUploadCount: Int {
        openUploads.count { id in
            manifests[id]?.reservedNumbers.isEmpty == false
                && uploads[id].map { $0.options.role != .spare } == true
        }
    }

    package func shardRoom(for policy: AllocationPolicy, upTo limit: Int) -> ShardRoom {
        ShardRoom(for: policy, among: capacities, in: failureDomain, by: ranking, upTo: limit)
    }
}
