import PeerRuntime
import PosixIO
import ShardPlanner
import ShardStorage

/// The settings of a daemon's disks. The closures follow the configuration file, and may block.
package struct DiskSettings: Sendable {
    /// What `DiskLabel.cluster` must be.
    package var cluster = ""
    /// The paths at startup.
    package var paths: [String] = []
    package var loadPaths: @Sendable () throws -> [String] = { [] }
    package var failureDomain: @Sendable () -> FailureDomain? = { nil }
    /// Whether the data directory is a holder too.
    package var storesShards = true
    /// Makes `storesShards` false for later processes.
    package var disableShards: @Sendable () throws -> Void = {}
    package var takeIn: HolderIntake = { _ in }
    /// What the disks keep for a data directory that replaces this one.
    package var server: ServerSettings?
    /// For `DiskStatus.sharedSettings`.
    package var shared: [String: String]?
    package var directoryEncryption = DiskEncryption.unknown
    package var keys: @Sendable () -> KeyStatus? = { nil }
    /// Shared by all disks.
    package var segments = SegmentPool(spareCount: 0)

    package init() {}
}
