import Multiformats
import Synchronization

/// The disks of a daemon that are online, by their holder IDs. The data directory is not among them.
package final class DiskTable: Sendable {
    /// Requests read it while disks come and go.
    private let storages = Mutex<[PeerID: LocalStorage]>([:])

    package init() {}

    package var all: [PeerID: LocalStorage] { storages.withLock { $0 } }

    package var mirrorTargets: [PeerID: RootMirrors.Disk] {
        all.mapValues {
            RootMirrors.Disk(
                path: $0.store.dataDirectory, workers: $0.workers, journal: $0.store.journal)
        }
    }

    package subscript(id: PeerID) -> LocalStorage? { storages.withLock { $0[id] } }

    package func insert(_ storage: LocalStorage, as id: PeerID) {
        _ = storages.withLock { $0.updateValue(storage, forKey: id) }
    }

    /// The storage is released outside the lock.
    package func remove(_ id: PeerID) { _ = storages.withLock { $0.removeValue(forKey: id) } }
}
