import Multiformats
import NIOCore
import Pinset
import ShardPlanner

/// Sends `PeerRequest`s to other peers. `PeerClient` implements it. Failures are `PeerError`s.
///
/// A request for a disk's record goes to the daemon that serves the disk.
package protocol PeerNetwork: Sendable {
    /// Whether a recent request to the peer or disk timed out, so that others should be tried first.
    func isSilent(_ peer: PeerID) -> Bool

    /// Fails the requests in progress to a peer that is marked down.
    func endCalls(to peer: PeerID)

    /// Sends a shard and returns the unverified receipt. Errors of `body` are rethrown unchanged.
    func send<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, to peer: PeerRecord
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer

    /// Returns an unverified block, or `nil` if the peer does not have it at `minimumIndex`.
    func block(_ cid: CID, minimumIndex: LogIndex, limit: Int, from peer: PeerRecord) async throws
        -> ByteBuffer?

    /// Returns the response of the peer's `PeerReadService`, of at most `limit` bytes.
    func read(_ request: ByteBuffer, limit: Int, from peer: PeerRecord) async throws -> ByteBuffer

    func signature(under statement: String, of peer: PeerRecord) async throws -> [UInt8]
    func appliedIndex(of peer: PeerRecord, within timeout: Duration) async throws -> LogIndex
    func clusterInfo(of peer: PeerRecord, timeout: Duration) async throws -> ClusterInfo
    func clusterInfo(at address: String) async throws -> ClusterInfo
    func links(of member: PeerID, from peer: PeerRecord, timeout: Duration) async throws
        -> [PeerLink]
    func finishRecovery(on peer: PeerRecord) async throws
    func saveRecord(_ id: UploadID, asOf index: LogIndex, on peer: PeerRecord) async throws
    func auditEntries(after position: AuditPosition, of peer: PeerID, at address: String)
        async throws -> [AuditEntry]
    func saveState(of peer: PeerID, at address: String, to path: String) async throws
}
