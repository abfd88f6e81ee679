import Multiformats
import PeerRuntime
import Pinset
import ReplicatedLog
import ShardStorage

/// The state of a stopped standalone daemon, which a cluster is about to continue (RFC 0056).
package struct StandaloneState {
    private let state: PinsetState
    private let path: String

    /// A state that has followed no log yet, such as a rebuilt one, becomes a standalone daemon's.
    ///
    /// - Returns: `nil` if it is the state of a cluster, or of another peer.
    package init?(in directory: String, of peer: PeerID) throws {
        path = StateFiles(in: directory).path
        let store = try StateStore(path: path)
        state = try store.loadState()
        let isOwn = state.members.allSatisfy { $0.peer == peer }
        let isStandalone = try isOwn && store.claim(SoloLog.history) == SoloLog.history
        try store.close()
        guard isStandalone else { return nil }
    }

    /// Where the daemon has last seen its disks.
    package var diskPaths: [String] { state.holders.compactMap { $0.disk?.path } }

    /// Repeats the check of a standalone daemon's start, because a cluster trusts its state.
    ///
    /// - Throws: `StateOutdated` if the data directory has roots that the state lacks.
    package func checkIsCurrent(on server: RecoveringServer) throws {
        try DiskJournal.replay(in: server.directory)
        try server.checkHasAllRoots(state, from: path)
    }
}
