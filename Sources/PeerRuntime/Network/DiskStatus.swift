import PosixIO

/// The problems of a peer's data directory and disks that the replicated state does not show.
package struct DiskStatus: Codable, Equatable, Sendable {
    /// Root records that could not be written, or that have been waiting for a long time.
    package var missingRecordCount: Int
    /// The last error in writing one of them.
    package var recordError: String?
    /// Why each online disk that lacks root records could not save them, by path.
    package var recordErrorsByPath: [String: String]?
    /// Shard files that a start has set aside.
    package var unknownShardCount: Int
    /// `nil` unless a recovery is pending.
    package var recovery: RecoveryStatus?
    /// Why each configured disk that is not in the state cannot be attached, by path.
    package var rejectedPaths: [String: String]?
    /// Groups of disks that are on the same file system.
    package var sharedFileSystems: [[String]]?
    /// The space in the data directory for the shards of uploads. Releases up to 0.8.0 report neither
    /// this nor `freeInodeCounts`.
    package var spoolByteCount: Int?
    /// The shard files that each holder can still create, by its ID, if its file system limits them.
    package var freeInodeCounts: [String: Int]?
    /// The settings that all peers should agree on, by name, with equal text for equivalent values.
    /// Releases up to 0.9.0 do not report them.
    package var sharedSettings: [String: String]?
    /// Of the data directory, whose path is empty here, and of each disk that is online. Releases up to
    /// 0.5.0 report neither this nor `keys`.
    package var encryption: [String: DiskEncryption]?
    package var keys: KeyStatus?
    /// By the ID of each holder that is online. Releases up to 0.6.0 do not report it.
    package var scrubs: [String: ScrubProgress]?
    /// By the ID of each upload that has had a request. Releases up to 0.6.0 do not report it.
    package var uploads: [String: TransferActivity]?

    package init(
        missingRecordCount: Int = 0, recordError: String? = nil, unknownShardCount: Int = 0,
        recovery: RecoveryStatus? = nil
    ) {
        self.missingRecordCount = missingRecordCount
        self.recordError = recordError
        self.unknownShardCount = unknownShardCount
        self.recovery = recovery
    }

    private enum CodingKeys: String, CodingKey {
        case missingRecordCount = "missing_records"
        case recordError = "record_error"
        case recordErrorsByPath = "record_errors_by_path"
        case unknownShardCount = "unknown_shards"
        case recovery, encryption, keys, scrubs, uploads
        case rejectedPaths = "rejected_paths"
        case sharedFileSystems = "shared_file_systems"
        case spoolByteCount = "spool_bytes"
        case freeInodeCounts = "free_inodes"
        case sharedSettings = "shared_settings"
    }
}
