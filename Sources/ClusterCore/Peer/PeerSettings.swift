import PeerRuntime
import Pinset

/// The configuration of a `LocalPeer`.
package struct PeerSettings: Sendable {
    package let name: String
    package let storageID: StorageID
    /// The peer's previous storage is lost.
    package let replacesStorage: Bool
    /// How long a peer is down before it counts as lost.
    package let gracePeriod: Duration
    /// The highest cluster version that the peer advertises.
    package let maxVersion: Int
    /// How many times its quota an owner's removed data may hold before writes are refused; 0 for no
    /// limit.
    package let removedDataFactor: Int
    package let timers: Timers
    package let disks: DiskSettings

    package init(
        name: String, storageID: StorageID, replacesStorage: Bool, gracePeriod: Duration,
        maxVersion: Int, removedDataFactor: Int = 0, timers: Timers,
        disks: DiskSettings = DiskSettings()
    ) {
        self.name = name
        self.storageID = storageID
        self.replacesStorage = replacesStorage
        self.gracePeriod = gracePeriod
        self.maxVersion = maxVersion
        self.removedDataFactor = removedDataFactor
        self.timers = timers
        self.disks = disks
    }
}
