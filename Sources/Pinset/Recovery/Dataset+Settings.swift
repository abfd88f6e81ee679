import ShardPlanner

extension Dataset: MergeableRecord {
    package static let settings: [MergeableSetting<Dataset>] = withRemainder([
        .init("name", \.name), .init("owner", \.owner),
        // The first write sets this and the compression. A copy without them is older than that.
        .init(
            name: "redundancy", differs: { $0.policy.redundancy != $1.policy.redundancy },
            copy: { $1.policy.redundancy = $0.policy.redundancy ?? $1.policy.redundancy },
            resolve: { later, earlier, spread in
                guard let other = earlier.policy.redundancy else { return }
                later.policy.redundancy = spread.stronger(later.policy.redundancy ?? other, other)
            }),
        // A recovery replaces the IDs of lost peers.
        .init("allocations", \.policy.allocations, whenLate: .reportedIfNoted),
        .init("shard size", \.policy.shardLimitByteCount), .init("metadata", \.policy.metadata),
        .init("retention", \.policy.retention) { _, _, _ in Retention() },
        .init("automatic commit", \.policy.autoCommitDelay),
        .init(
            name: "compression", differs: { $0.policy.compresses != $1.policy.compresses },
            copy: { $1.policy.compresses = $0.policy.compresses ?? $1.policy.compresses }),
        .init("lock duration", \.policy.lockDuration) { later, earlier, _ in
            [later, earlier].compactMap(\.self).max()
        },
    ]) { later, earlier, _ in
        later.isRaised = later.isRaised || earlier.isRaised
    }

    /// When it got its name and owner. An ID lies in the range of its epoch.
    package var namingPosition: LogIndex {
        (changes.positions(of: 0) + changes.positions(of: 1)).max()
            ?? LogIndex(firstOf: LogIndex(rawValue: UInt64(id.rawValue)).epoch)
    }
}
