/// Space beyond a peer's capacity, for the writes that a full peer needs to free space.
///
/// Its size is part of the replicated rules of cluster version 4.
package enum SpaceReserve {
    /// How much of the reserve an upload may fill.
    package enum Access: CaseIterable, Sendable {
        case none
        /// Leaves the other half to the compaction that follows a removal.
        case half
        case all
    }

    /// A quarter of the capacity, but at least 32 MiB and at most 512 MiB, which holds the shards
    /// of a compaction round. A very small peer has at most twice its capacity. A large one has
    /// 1/1024, because indexes grow with the data.
    package static func byteCount(forCapacity capacity: Int) -> Int {
        max(2 * min(capacity, 16 << 20), min(capacity / 4, 512 << 20), capacity / 1024)
    }

    /// The largest capacity that fits in `byteCount` bytes together with its reserve.
    package static func capacity(within byteCount: Int) -> Int {
        var (low, high) = (0, max(0, byteCount))
        while low < high {
            let middle = high - (high - low) / 2
            if self.byteCount(forCapacity: middle) <= byteCount - middle {
                low = middle
            } else {
                high = middle - 1
            }
        }
        return low
    }
}

extension PeerCapacity {
    /// The same peer, with a part of its reserve added to its capacity.
    package func including(_ access: SpaceReserve.Access) -> PeerCapacity {
        guard access != .none else { return self }
        let reserve = SpaceReserve.byteCount(forCapacity: capacityByteCount)
        var peer = self
        peer.capacityByteCount += min(
            access == .all ? reserve : reserve / 2, .max - capacityByteCount)
        return peer
    }
}
