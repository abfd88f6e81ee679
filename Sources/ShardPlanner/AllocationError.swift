/// Why a shard or a whole upload gets no peers. Nothing has been promised then.
package enum AllocationError: Error, Equatable, Sendable, CustomStringConvertible {
    case tooFewPeersWithRoom(AllocationShortfall)
    /// All free space together cannot hold the replicas or fragments wanted.
    case tooLittleRoom(neededByteCount: Int, copies: Int, freeByteCount: Int)

    package var description: String {
        switch self {
        case .tooFewPeersWithRoom(let shortfall): shortfall.description
        case .tooLittleRoom(let needed, let copies, let free):
            "the upload needs \(copies == 1 ? "" : "\(copies) x ")"
                + "\(ByteCountText.text(needed, besides: free)), which exceeds the "
                + "\(ByteCountText.text(free, besides: needed)) free on all eligible servers; "
                + Self.remedy
        }
    }

    /// A stored refusal does not record the kind of redundancy, so the wording must fit both.
    fileprivate static let remedy = "delete data, add a server or a disk, or lower the redundancy"
}

/// The numbers behind a refusal.
package struct AllocationShortfall: Equatable, Sendable, CustomStringConvertible {
    package var shardByteCount: Int
    /// Peers without which the shard is refused.
    package var required: Int
    /// Peers that could take it.
    package var found: Int
    package var counts: VerdictCounts
    /// Free space of the roomiest peer that may take shards, in bytes.
    package var largestFreeByteCount: Int

    package init(
        shardByteCount: Int, required: Int, found: Int, counts: VerdictCounts,
        largestFreeByteCount: Int
    ) {
        self.shardByteCount = shardByteCount
        self.required = required
        self.found = found
        self.counts = counts
        self.largestFreeByteCount = largestFreeByteCount
    }

    package var description: String {
        let holders = "\(required) " + (required == 1 ? "server or disk" : "servers or disks")
        guard counts.noRoom > 0 else {
            return "the redundancy needs \(holders), found \(found) (others: \(counts); an erasure "
                + "code uses each server once, or each disk with cluster.failure-domain: disk); "
                + "start or add servers or disks, or lower the redundancy"
        }
        // The check before an upload's first shard allocates one byte.
        let size = ByteCountText.text(shardByteCount, besides: largestFreeByteCount)
        let free = ByteCountText.text(largestFreeByteCount, besides: shardByteCount)
        let subject = shardByteCount == 1 ? "the upload" : "shard of \(size)"
        return "\(subject) needs \(holders) with enough free space, found \(found) (others: "
            + "\(counts); largest free space after reservations and headroom: \(free)); "
            + AllocationError.remedy
    }
}
