import Multiformats
import ShardPlanner

/// An erasure-coded form of a shard. Each fragment has a `ShardRecord`, which is stored with
/// that of the shard.
package struct ShardCoding: Equatable, Sendable {
    package var code: FragmentCode
    /// By fragment number, including fragments that no peer holds.
    package var fragments: [CID]

    package var scheme: ErasureScheme { code.scheme }
}

/// The place of a fragment in its shard.
package struct FragmentPosition: Equatable, Sendable {
    package var shard: CID
    package var code: FragmentCode
    package var number: Int

    package var scheme: ErasureScheme { code.scheme }
}

/// A shard whose fragments have been delivered.
package struct CodedShard: Equatable, Sendable {
    package var shard: ShardDescription
    /// All fragments by number, whether delivered or not.
    package var fragments: [ShardDescription]
    package var format: FragmentFormat
    /// Each is for the fragment that the reservation assigns to its peer.
    package var receipts: [Receipt]

    package init(
        shard: ShardDescription, fragments: [ShardDescription], format: FragmentFormat,
        receipts: [Receipt]
    ) {
        self.shard = shard
        self.fragments = fragments
        self.format = format
        self.receipts = receipts
    }
}

extension Reservation {
    /// The fragment that a peer is to store.
    package func fragmentNumber(of peer: PeerID) -> Int? {
        zip(peers, fragmentNumbers).first { $0.0 == peer }?.1
    }
}
