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

    /// Without quorum, a peer that has restarted cannot be marked as up.
    func isDown(_ member: PeerRecord) -> Bool {
        member.peer != peer && member.status != .up && driver.isLogReachable
    }

    func downPeers(in state: PinsetState) -> Set<PeerID> {
        Set(state.members.filter(isDown).map(\.peer))
    }
}
