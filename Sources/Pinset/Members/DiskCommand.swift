import Multiformats
import ShardPlanner

/// The commands about disks, from cluster version 4.
package enum DiskCommand: Equatable, Sendable {
    /// Records a member's settings. A data directory that holds files keeps storing shards.
    case configure(PeerID, storesShards: Bool, failureDomain: FailureDomain?)
    /// Adds a disk, updates its path, or takes over a disk or data directory of another peer.
    case attach(DiskJoin)
    /// Takes a disk offline or, with `nil`, online. Only its owner may.
    case setFault(PeerID, by: PeerID, DiskFailure?)
    /// Drains one holder, where `drainPeer` drains all of a member.
    case setDraining(PeerID, Bool)
    /// Removes one holder. A member stays a member without its data directory as a holder.
    case remove(PeerID, acceptingLoss: Bool, acceptingWeaker: Bool = false)
    /// `Command.markDamaged` for several files.
    case markDamaged(PeerID, [HeldFile])
    /// Lists files on a holder that a recovery has not seen, if their shards lack them.
    case adopt(PeerID, [FoundFile])
    /// Replaces the placeholder of a fragment with the CID that a holder has computed.
    case nameFragment(FragmentPosition, CID, by: PeerID)
    /// Gives the disks and allocations of a member that is down to another, and removes it.
    case replace(PeerID, with: PeerID)
    /// Makes a recovery pending on all peers, because this holder has data that the state lacks.
    case renewRecovery(PeerID)
}
