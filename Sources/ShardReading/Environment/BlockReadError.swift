import Importer
import Multiformats
import ShardPlanner

/// Why a block cannot be given to a reader.
package enum BlockReadError: Error, CustomStringConvertible {
    case notFound(CID)
    case tooLarge(CID, byteCount: Int)
    /// The bytes on disk do not match the CID.
    case corrupt(CID, shard: CID)
    /// A local file is missing, truncated or cannot be read.
    case unreadable(CID)

    package var description: String {
        switch self {
        case .notFound(let cid):
            "block \(cid) was not found in any committed root on a reachable server"
        case .tooLarge(let cid, let byteCount):
            """
            block \(cid) has \(byteCount) bytes; the largest block that can be served has \
            \(ReadingLimits.maximumBlockByteCount)
            """
        case .corrupt(let cid, let shard):
            """
            block \(cid) in shard \(shard) does not match its CID: the shard file is corrupt; \
            run `ingest-cli verify` to list all corrupt blocks
            """
        case .unreadable(let cid):
            "block \(cid) cannot be read from this server's disk; the daemon's log has the cause"
        }
    }
}

/// No reachable peer has a block, but an unreachable one may.
package struct BlockUnavailable: Error, CustomStringConvertible {
    let block: CID
    let unreachable: [PeerID]
    /// Set if the block is known to be in an erasure-coded shard.
    var scheme: ErasureScheme?
    var owners = DiskOwners()

    /// Whether a peer or disk that is down may have the block.
    package var isTemporary: Bool { !unreachable.isEmpty }

    package var description: String {
        let cause =
            scheme.map {
                "block \(block) is erasure-coded \($0), and fewer than \($0.dataCount) intact "
                    + "fragments are reachable"
            } ?? "no reachable server has an intact replica of block \(block)"
        guard !unreachable.isEmpty else { return cause }
        let subject =
            owners.areDisks(unreachable) ? "unreachable disks, by server" : "unreachable servers"
        return cause + "; \(subject): " + owners.describe(unreachable)
    }
}

/// Every peer that has a block has a corrupt replica of it.
package struct BlockDamaged: Error, CustomStringConvertible {
    let block: CID
    let peers: [PeerID]
    var owners = DiskOwners()

    package var description: String {
        "block \(block) is corrupt on every server that has it: " + owners.describe(peers)
    }
}

/// The peers and disks that failed to supply some bytes.
struct ReadFailure: Error {
    var unreachable: Set<PeerID> = []
    var corrupt: Set<PeerID> = []
    var scheme: ErasureScheme?
    var owners = DiskOwners()

    var isEmpty: Bool { unreachable.isEmpty && corrupt.isEmpty }

    func error(for block: CID) -> any Error {
        guard unreachable.isEmpty, !corrupt.isEmpty else {
            return BlockUnavailable(
                block: block, unreachable: unreachable.sorted(), scheme: scheme, owners: owners)
        }
        return BlockDamaged(block: block, peers: corrupt.sorted(), owners: owners)
    }
}
