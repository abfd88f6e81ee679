import Multiformats
import ShardPlanner

/// What stored data counts against a quota. Redundancy is not counted.
package struct Charge: Equatable, Sendable {
    /// The cost of a shard file, a pin or an open upload besides its content: a disk block, and a
    /// record in every peer's state.
    package static let itemByteCount = 4 << 10
    /// Overhead that is not counted, so that a small quota can be filled with blocks.
    package static let freeOverheadByteCount = 64 << 10

    package var blockByteCount: Int
    /// Everything else: framing, files, indexes, records, reservations and journals.
    package var overheadByteCount: Int

    package init(blockByteCount: Int = 0, overheadByteCount: Int = 0) {
        self.blockByteCount = blockByteCount
        self.overheadByteCount = overheadByteCount
    }

    /// The amount that is compared with the quota, if this is all that an owner stores.
    package var byteCount: Int {
        var total = blockByteCount
        total.addClamping(max(0, overheadByteCount - Self.freeOverheadByteCount))
        return total
    }

    package static func + (left: Charge, right: Charge) -> Charge {
        var sum = left
        sum.blockByteCount.addClamping(right.blockByteCount)
        sum.overheadByteCount.addClamping(right.overheadByteCount)
        return sum
    }
}

extension Charge {
    /// The record of a pin or an open upload.
    package init(recordOf options: UploadOptions) {
        let texts =
            [options.name, options.request?.message ?? ""] + options.origins
            + options.metadata.entries.flatMap { [$0.key, $0.value] }
        self.init(overheadByteCount: texts.reduce(Self.itemByteCount) { $0 + $1.utf8.count })
    }

    init(recordOf claim: Claim) {
        self.init(recordOf: claim.options)
        overheadByteCount += claim.version?.message.utf8.count ?? 0
    }

    init(shardCount: Int, payloadByteCount: Int, fileByteCount: Int) {
        self.init(
            blockByteCount: payloadByteCount, overheadByteCount: shardCount * Self.itemByteCount)
        if fileByteCount > payloadByteCount {
            overheadByteCount.addClamping(fileByteCount - payloadByteCount)
        }
    }
}

/// The overhead of pinned roots and of layers besides their shards, by owner. Derived from them, never saved.
struct PinOverheads: Sendable {
    typealias Item = (owner: String, byteCount: Int)

    enum Key: Hashable {
        case root(CID)
        case layer(UploadID)
    }

    private var items: [Key: [Item]] = [:]
    /// Sums wrap, so that a removal undoes an addition whatever sizes a command claims.
    private(set) var byOwner: [String: Int] = [:]

    mutating func set(_ new: [Item], for key: Key) {
        for item in items[key] ?? [] { byOwner[item.owner, default: 0] &-= item.byteCount }
        for item in new { byOwner[item.owner, default: 0] &+= item.byteCount }
        items[key] = new.isEmpty ? nil : new
    }
}
