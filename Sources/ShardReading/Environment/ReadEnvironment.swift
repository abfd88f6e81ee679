import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// The parts of a peer that reads use.
struct ReadEnvironment: Sendable {
    let peer: PeerID
    let driver: any ReplicatedState
    let storage: LocalStorage
    /// `nil` for a standalone daemon.
    let network: (any PeerNetwork)?
    let log: Logger
    /// Reports local damage that another replica made up for.
    var whenDamaged: @Sendable (any Error) -> Void = { _ in }

    /// The data directory or an online disk of this daemon.
    func storage(of holder: PeerID) -> LocalStorage? {
        holder == peer ? storage : storage.disks[holder]
    }

    /// Whether a peer or a disk is known to be unreachable.
    ///
    /// The state lags behind this daemon's own disks. Without quorum, a peer that has restarted
    /// cannot be marked as up.
    func isDown(_ record: PeerRecord) -> Bool {
        guard record.owner != peer else { return storage(of: record.peer) == nil }
        return record.status != .up && driver.isLogReachable
    }

    /// The peers and the disks that are down.
    func downPeers(in state: PinsetState) -> Set<PeerID> {
        Set((state.members + state.holders).filter(isDown).map(\.peer))
    }
}
