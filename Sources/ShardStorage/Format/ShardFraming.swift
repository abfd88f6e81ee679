import Multiformats

/// How a shard file is encoded between peers (RFC 0019). Neither form includes the file's index.
package enum ShardFraming: Equatable, Sendable {
    /// The CARv1 of a sealed shard. `blockCount` excludes list nodes.
    case archive(shard: CID, blockCount: Int)
    /// The sections before the closing list nodes, then `finalFrame`.
    case stream

    /// Starts the final frame. No section starts with it, because sections are never empty.
    static let finalFrameTag: UInt8 = 0

    package static func finalFrame(shard: CID) -> [UInt8] { [finalFrameTag] + shard.bytes }

    /// The shard's CID, if it is known in advance.
    package var shard: CID? {
        if case .archive(let shard, _) = self { shard } else { nil }
    }
}
