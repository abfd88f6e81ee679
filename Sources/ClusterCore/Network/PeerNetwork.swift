import Multiformats
import NIOCore
import Pinset

/// Requests to other peers. `PeerClient` implements it.
package protocol PeerNetwork: Sendable {
    func isSilent(_ peer: PeerID) -> Bool
    func put(
        _ shard: OutgoingShard, allocationVersion: Int, minimumIndex: LogIndex, on peer: PeerRecord
    ) async throws -> Receipt
    func signature(under statement: String, of peer: PeerRecord) async throws -> [UInt8]
    func block(_ cid: CID, minimumIndex: LogIndex, limit: Int, from peer: PeerRecord) async throws
        -> ByteBuffer?
    func appliedIndex(of peer: PeerRecord, within timeout: Duration) async throws -> LogIndex
    func clusterInfo(of peer: PeerRecord, timeout: Duration) async throws -> ClusterInfo
    func clusterInfo(at address: String) async throws -> ClusterInfo
    func saveState(of peer: PeerID, at address: String, to path: String) async throws
}
