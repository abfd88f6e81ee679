import Logging
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Scrubs and repairs a disk until the task is cancelled.
package typealias DiskMaintenance = @Sendable (PeerID, TransferEnvironment) async throws -> Void

/// What the disks of a daemon share.
final class DiskEnvironment: Sendable {
    /// How far the daemon has started.
    enum Stage: Equatable {
        case starting
        /// The saved state decides what is readable, and nothing is changed.
        case awaitingQuorum
        /// - Parameter isStateNew: The state has never been compared with this daemon's files.
        case joined(isStateNew: Bool)
    }

    /// The parts of the data directory.
    let daemon: TransferEnvironment
    let revokedTokens: RevokedTokens
    let clock: LocalClock
    let settings: DiskSettings
    let gauge: CapacityGauge
    let registry: WorkerRegistry
    let timers: Timers
    /// Whether the state comes from a cluster.
    let isClustered: Bool
    // The tasks of all disks use these.
    let stage = Mutex(Stage.starting)
    let diskCount = Atomic(0)
    private let openPaths = Mutex<[PeerID: String]>([:])

    init(
        daemon: TransferEnvironment, revokedTokens: RevokedTokens, clock: LocalClock,
        settings: DiskSettings, gauge: CapacityGauge,
        registry: WorkerRegistry, timers: Timers, isClustered: Bool
    ) {
        self.daemon = daemon
        self.revokedTokens = revokedTokens
        self.clock = clock
        self.settings = settings
        self.gauge = gauge
        self.registry = registry
        self.timers = timers
        self.isClustered = isClustered
    }

    /// Keeps two paths from serving the same disk.
    func claim(_ disk: PeerID, at path: String) throws(DiskOffline) {
        let first = openPaths.withLock { paths in
            paths[disk] = paths[disk] ?? path
            return paths[disk]
        }
        guard let first, first != path else { return }
        throw DiskOffline(path, .foreign, "it has the same ID as the disk at \(first)")
    }

    func releaseClaim(at path: String) {
        openPaths.withLock { $0 = $0.filter { $0.value != path } }
    }

    /// A data directory that stores shards may share its file system with disks.
    func recordDataDirectory() async throws {
        guard settings.storesShards else { return }
        let path = daemon.storage.store.dataDirectory
        let source = try await daemon.storage.workers.run { try SpaceSource(of: path) }
        gauge.fileSystems.record(source, at: path)
    }

    // MARK: Catalogues

    private var catalogues: String { daemon.storage.store.dataDirectory + "/disks" }

    /// A catalogue refers to files by serial numbers, which another owner of the disk can reuse.
    private static func catalogueName(of disk: PeerID, epoch: Int) -> String { "\(disk)-\(epoch)" }

    func catalogueDirectory(of label: DiskLabel) -> String {
        "\(catalogues)/\(Self.catalogueName(of: label.id, epoch: Int(clamping: label.epoch)))/catalogue"
    }

    /// Deletes the catalogues of disks that were removed or moved. No disk may be open.
    func removeUnusedCatalogues() async throws {
        let used = try await daemon.driver.read { [id = daemon.id] state in
            state.holders(of: id).compactMap { record in
                record.disk.map { Self.catalogueName(of: record.peer, epoch: $0.epoch) }
            }
        }
        try await daemon.storage.workers.run { [catalogues] in
            for name in try FileSystem.loadNames(ifPresent: catalogues) where !used.contains(name) {
                try FileSystem.removeTree(catalogues + "/" + name)
            }
        }
    }
}
