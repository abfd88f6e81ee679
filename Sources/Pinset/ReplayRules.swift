/// The rules that changed between cluster versions 1 and 9 (RFC 0015).
///
/// Every state that a daemon serves follows all of them. One is off only while a daemon replays a log
/// that an earlier release wrote, or reads its backup. The result of that replay must never change.
package struct ReplayRules: Equatable, Sendable {
    private let version: Int

    package init(clusterVersion: Int) {
        version = clusterVersion
    }

    /// An add of a pinned root is merged into its pin.
    var mergesPins: Bool { version >= 2 }
    /// A file on a holder that no policy allows is surplus.
    var dropsDisallowedFiles: Bool { version >= 2 }
    /// One command releases a bounded number of shards.
    var releasesInSlices: Bool { version >= 2 }
    /// The log's head names its newest entry.
    package var updatesLogHead: Bool { version >= 2 }

    /// Claims and datasets own the roots.
    package var hasClaims: Bool { version >= 3 }
    /// The placement rule decides which files a shard keeps, and hosts are chosen first.
    var hasPlacementRule: Bool { version >= 3 }
    /// A layout replaces another only once its shards have been read.
    var verifiesLayouts: Bool { version >= 3 }

    /// A shard is stored as one `PackedShard` row.
    package var hasPackedRows: Bool { version >= 4 }
    /// Commands produce audit events.
    package var isAudited: Bool { version >= 4 }
    /// A server can have several disks.
    package var hasDisks: Bool { version >= 4 }
    /// A recovery starts an epoch, and records on disk say which changes they cover.
    package var hasEpochs: Bool { version >= 4 }
    /// A root with many claims has several records on disk.
    var separatesClaimRecords: Bool { version >= 4 }
    /// A reset of the log's time also corrects the dates of claims and locks.
    var correctsDates: Bool { version >= 4 }
    /// Each owner has its own limit of datasets without data.
    var limitsDatasetsByOwner: Bool { version >= 4 }
    /// Versions, drafts and edits get at least the redundancy of their dataset.
    var inheritsDatasetPolicy: Bool { version >= 4 }
    /// An upload names its dataset by ID, so it follows a rename.
    var bindsWritesToDatasets: Bool { version >= 4 }
    /// The options of an upload say whether it is an edit.
    var marksEdits: Bool { version >= 4 }
    /// A version can have file attributes.
    var hasAttributes: Bool { version >= 4 }
    /// A shard can be compressed, and a layout can be converted.
    var compressesShards: Bool { version >= 4 }
    /// A shard that is too small for its code is stored as replicas.
    var replicatesSmallShards: Bool { version >= 4 }
    /// Operations that free space may exceed a holder's capacity.
    var hasSpaceReserve: Bool { version >= 4 }
    /// A shard takes a form that suits all its users, and keeps its failure domains.
    var keepsSpread: Bool { version >= 4 }
    /// A confirmed drop is forgotten when no request can still refer to it.
    var forgetsOldDrops: Bool { version >= 4 }

    /// Changes to the catalog, to quotas and to attributes record when they were made.
    var recordsChangePositions: Bool { version >= 5 }
    /// A discarded draft and a cancelled import produce audit events.
    var auditsDiscards: Bool { version >= 5 }
    /// Compaction replaces layers that are being read, and those that nothing uses.
    var replacesLayersInUse: Bool { version >= 5 }
    /// A drain leaves space for uploads.
    var drainsYieldToUploads: Bool { version >= 5 }
    /// The choice of a shard's form counts servers, and replicas on every server.
    var spreadsOverServers: Bool { version >= 5 }

    /// A dataset records when its content went back to an earlier state.
    var notesReversions: Bool { version >= 6 }
    /// The uploads that one command ends are ordered by ID.
    var ordersEndedUploads: Bool { version >= 6 }

    /// A running import keeps its dataset when a draft is discarded.
    var keepsDatasetsOfImports: Bool { version >= 7 }
    /// Compaction can reuse the shards of a damaged layout.
    var salvagesLayouts: Bool { version >= 7 }

    /// Each holder has a share of a shard's files, and a move names the file that it replaces.
    var placesByShares: Bool { version >= 8 }
    /// A reservation that outgrows a holder is placed again.
    var movesGrowingShards: Bool { version >= 8 }

    /// Commands are refused for `ReleaseGuard`, and placements are ranked by tolerance.
    var enforcesGuard: Bool { version >= 9 }
    /// A name that is chosen to avoid a conflict is free for every owner.
    var renamesUniquelyAcrossOwners: Bool { version >= 9 }
}

extension PinsetState {
    package var rules: ReplayRules { ReplayRules(clusterVersion: clusterVersion) }
}
