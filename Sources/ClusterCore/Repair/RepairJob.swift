import Multiformats
import Pinset
import ShardPlanner

/// One unit of repair work. A file is a replica of a data or index shard, or a fragment.
package enum RepairJob: Equatable, Sendable, CustomStringConvertible {
    /// Aborts an upload whose coordinator is lost, or releases its reservations if it is resumable.
    case abort(UploadID)
    /// Sends a local file to a peer, because too few peers have it.
    case replicate(CID)
    /// Builds a missing fragment on this peer.
    case rebuild(CID)
    /// Lists a local file that the state does not know about.
    case adopt(CID)
    /// Builds a replica on this peer when every replica is corrupt.
    case salvage(CID)
    /// Adds a file on an emptier peer, which makes another one surplus.
    case move(CopyMove)
    /// Adds a file for a misplaced shard.
    case relocate(Relocation)
    case dropDamaged(PeerCopy)
    case dropSurplus(PeerCopy)
    case encode(CID, ErasureScheme, targets: [PeerID])
    case decode(CID)
    /// Verifies one form of a shard (`nil` for replicas) and drops the others.
    case retire(CID, keeping: FragmentCode?)

    package var shard: CID? {
        switch self {
        case .abort: nil
        case .replicate(let cid), .rebuild(let cid), .adopt(let cid), .salvage(let cid),
            .encode(let cid, _, _), .decode(let cid), .retire(let cid, _):
            cid
        case .move(let move): move.shard
        case .relocate(let relocation): relocation.shard
        case .dropDamaged(let copy), .dropSurplus(let copy): copy.shard
        }
    }

    package var description: String {
        switch self {
        case .abort(let upload): "releasing upload \(upload) of a lost server"
        case .replicate(let cid): "replicating \(cid)"
        case .rebuild(let cid): "rebuilding fragment \(cid)"
        case .adopt(let cid): "adopting the local file of \(cid)"
        case .salvage(let cid): "collecting the intact blocks of \(cid)"
        case .move(let move): "moving \(move.shard)"
        case .relocate(let relocation): "moving misplaced \(relocation.shard)"
        case .dropDamaged(let copy): "removing a corrupt replica of \(copy.shard)"
        case .dropSurplus(let copy): "removing a surplus replica of \(copy.shard)"
        case .encode(let cid, let scheme, _): "encoding \(cid) as \(scheme)"
        case .decode(let cid): "decoding \(cid)"
        case .retire(let cid, _): "verifying the conversion of \(cid)"
        }
    }
}
