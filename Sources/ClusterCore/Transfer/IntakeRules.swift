import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Decides which transfers a peer accepts. The daemon and the simulator both apply these rules.
package enum IntakeRules {
    /// Requires a reservation in the sender's allocation version, which fences off a stale coordinator.
    ///
    /// - Parameter state: At `transfer.minimumIndex` or later.
    /// - Returns: The reserved bytes.
    package static func admit(
        _ transfer: ShardTransfer, on peer: PeerID, in state: PinsetState
    ) throws(ShardIntakeError) -> Int {
        let reservation = try reservation(for: transfer, on: peer, in: state)
        guard reservation.allocationVersion == transfer.allocationVersion else {
            throw .outdated(
                version: transfer.allocationVersion, current: reservation.allocationVersion)
        }
        return reservation.byteCount
    }

    /// Only a newer attempt may cancel the one in progress for the same reservation.
    package static func checkSupersedes(
        _ transfer: ShardTransfer, _ inProgress: ShardTransfer
    ) throws(ShardIntakeError) {
        guard
            (transfer.allocationVersion, transfer.attempt)
                > (inProgress.allocationVersion, inProgress.attempt)
        else { throw .busy(transfer.upload, number: transfer.number) }
    }

    /// The current limit of an admitted transfer. It stays valid when other peers are replaced.
    package static func reservedByteCount(
        for transfer: ShardTransfer, on peer: PeerID, in state: PinsetState
    ) throws(ShardIntakeError) -> Int {
        try reservation(for: transfer, on: peer, in: state).byteCount
    }

    /// The generation that a newly renamed file must take because the shard was dropped meanwhile.
    package static func renewal(
        of copy: ShardCopyID, on peer: PeerID, in state: PinsetState
    ) -> Int? {
        let generation = state.generationToStore(ofShard: copy.shard, on: peer)
        return generation > copy.generation ? generation : nil
    }

    private static func reservation(
        for transfer: ShardTransfer, on peer: PeerID, in state: PinsetState
    ) throws(ShardIntakeError) -> Reservation {
        guard let reservation = state.reservation(transfer.upload, number: transfer.number),
            reservation.peers.contains(peer)
        else { throw .notPromised(transfer.upload, number: transfer.number) }
        return reservation
    }
}
