/// The rules that differ between the cluster versions that a daemon serves (RFC 0015). A rule moves
/// to `ReplayRules` when the last version without it is no longer served.
extension PinsetState {
    /// Without a setting, the redundancy follows the hardware.
    var choosesRedundancy: Bool { clusterVersion >= 10 }
    /// The guard also covers the merges of drafts, and each shard of a replaced layout.
    var guardsFiles: Bool { clusterVersion >= 10 }
    /// The state can refuse a change that lowers a dataset's redundancy.
    package var refusesLowering: Bool { clusterVersion >= 10 }
    /// A token without a quota keeps that of its owner, unless it says otherwise.
    package var removesQuotasExplicitly: Bool { clusterVersion >= 10 }
    /// A draft records what its writes replace, and its last partial commit.
    package var recordsDraftHistory: Bool { clusterVersion >= 10 }
    /// A removal can carry a condition on the newest version.
    package var hasConditionalRemovals: Bool { clusterVersion >= 10 }
    /// Spare uploads refuse a weaker placement too, and holders that a shard keeps excuse one.
    var refinesWeakerPlacement: Bool { clusterVersion >= 10 }

    /// All holders keep a partial file when its connection breaks.
    package var continuesStreams: Bool { clusterVersion >= 11 }
}
