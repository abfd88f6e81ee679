import DatasetIndex
import Multiformats
import NIOCore

/// The multihash keys of the reusable blocks that a base's root keeps alive. Calls block.
package struct ReusableKeys: Sendable {
    private static let keyByteCount = 32
    private static let batchEntryCount = 8192

    private let index: IndexReader?
    /// By position in the index's shard table.
    private let isReusable: [Bool]

    init(_ index: IndexReader?, excluding excluded: Set<CID>) throws {
        self.index = index
        isReusable = try index?.shards().map { !excluded.contains($0) } ?? []
    }

    package var batchCount: Int {
        ((index?.entryCount ?? 0) + Self.batchEntryCount - 1) / Self.batchEntryCount
    }

    package func byteCount() throws -> Int {
        try (0..<batchCount).reduce(0) { try $0 + keys(inBatch: $1).count * Self.keyByteCount }
    }

    /// The batches list each key once, in ascending order.
    package func batch(_ number: Int) throws -> ByteBuffer {
        let keys = try keys(inBatch: number)
        var buffer = ByteBufferAllocator().buffer(capacity: keys.count * Self.keyByteCount)
        for key in keys {
            buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.keyByteCount) { space in
                key.write(to: space)
                return Self.keyByteCount
            }
        }
        return buffer
    }

    private func keys(inBatch number: Int) throws -> [Key32] {
        guard let index else { return [] }
        let start = number * Self.batchEntryCount
        // A key whose entries continue in the next batch belongs to the one in which they begin.
        var previous = start == 0 ? nil : try index.entries(start - 1..<start)[0].key
        var keys: [Key32] = []
        for entry in try index.entries(start..<min(start + Self.batchEntryCount, index.entryCount))
        where entry.key != previous {
            previous = entry.key
            if try isReusable[entry.extent.shard]
                || index.entries(for: entry.key).contains(where: { isReusable[$0.extent.shard] })
            {
                keys.append(entry.key)
            }
        }
        return keys
    }
}
