import Multiformats
import Synchronization

/// Blocks of one open shard file that matched their CIDs when they were last read from the disk.
///
/// Hashing a block costs several times what copying it does. While its bytes have stayed in the page cache and
/// nobody has written to the file, they are those that were hashed, and need not be hashed again.
final class VerifiedBlocks: Sendable {
    struct Block: Hashable {
        let cid: CID
        let offset: Int
        let byteCount: Int
    }

    /// Shorter blocks are hashed each time: to remember them costs as much.
    static let leastByteCount = 64 << 10
    /// Blocks of one file that are remembered, some 100 bytes each.
    private static let limit = 4096

    private struct Memory {
        var changeTime: Int64?
        var blocks: Set<Block> = []
    }

    private let memory = Mutex(Memory())

    /// - Parameter changeTime: Of the file, as it is now.
    func contains(_ block: Block, changeTime: Int64) -> Bool {
        memory.withLock { $0.changeTime == changeTime && $0.blocks.contains(block) }
    }

    /// - Parameter changeTime: Of the file, before the block was read.
    func insert(_ block: Block, changeTime: Int64) {
        memory.withLock { memory in
            if memory.changeTime != changeTime {
                memory = Memory(changeTime: changeTime)
            }
            if memory.blocks.count < Self.limit { memory.blocks.insert(block) }
        }
    }

    /// Forgets the blocks of a range that must be read from the disk again.
    func remove(overlapping range: Range<Int>) {
        memory.withLock { memory in
            let stale = memory.blocks.filter {
                range.overlaps($0.offset..<$0.offset + $0.byteCount)
            }
            memory.blocks.subtract(stale)
        }
    }

    /// What lies in the page cache may be other bytes by now.
    func removeAll() { memory.withLock { $0 = Memory() } }
}
