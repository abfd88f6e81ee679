import ClusterCore
import Pinset
import ShardPlanner

/// How much of what came with a token may be stored at once.
struct TokenQuota: Sendable {
    /// Names the token in the metadata of pins that came with it.
    static let metadataKey = PinMetadata.ownerKey

    /// The token's ID.
    let token: String
    let byteCount: Int

    /// Bytes of blocks that an upload may have, besides all that has come before.
    func allowance(of upload: UploadID, by peer: LocalPeer) async throws -> Int {
        let used = try await peer.driver.read { [token] state in
            state.payloadByteCount(ofPinsWith: Self.metadataKey, token, besides: upload)
        }
        return max(0, byteCount - used)
    }

    /// - Throws: A `Problem` when an upload has more than it may.
    func check(_ payloadByteCount: Int, allowance: Int) throws {
        guard payloadByteCount > allowance else { return }
        throw Problem(
            .quotaExceeded,
            "token quota of \(ByteCountText.text(byteCount)) exceeded: its pins and open uploads leave "
                + "\(ByteCountText.text(allowance)) for this upload; remove pins (ingest-cli pin ls), "
                + "abort uploads (ingest-cli uploads) or request a larger quota"
        )
    }
}
