import Multiformats
import Spill

/// Builds the index of a dataset in bounded memory. Calls may block on scratch files.
///
/// `@unchecked Sendable`: one task owns the builder, and waits whenever it passes it to a worker.
package final class IndexBuilder: @unchecked Sendable {
    private let scratch: any ScratchSpace
    private let entries: ExternalSorter
    private var skeleton: (any ScratchFile)?

    package init(scratch: any ScratchSpace, memoryByteLimit: Int = 8 << 20) {
        self.scratch = scratch
        entries = ExternalSorter(scratch: scratch, memoryByteLimit: memoryByteLimit)
    }

    /// Records a block. Blocks may come in any order, and once for each place that stores them.
    ///
    /// - Parameter node: The block's bytes if `Skeleton.includes` it, otherwise `nil`.
    package func add(_ cid: CID, at extent: BlockExtent, node: UnsafeRawBufferPointer? = nil) throws
    {
        try add(key: cid.multihashKey32, codec: cid.codec, at: extent, node: node)
    }

    /// Records a block that is known from another index.
    package func add(
        key: Key32, codec: Codec, at extent: BlockExtent, node: UnsafeRawBufferPointer? = nil
    ) throws {
        precondition(node == nil || node?.count == extent.byteCount, "a node is a whole block")
        let entry = IndexEntry(
            key: key, codec: codec, extent: extent, nodeOffset: try node.map(appendToSkeleton))
        try withUnsafeTemporaryAllocation(byteCount: IndexEntry.byteCount, alignment: 8) { record in
            entry.write(to: record)
            try entries.add(UnsafeRawBufferPointer(rebasing: record[..<IndexEntry.byteCount]))
        }
    }

    /// Writes the index to a scratch file and leaves the builder empty.
    ///
    /// - Parameter shards: The table that `BlockExtent.shard` refers to.
    package func finish(root: CID, shards: [CID]) throws -> IndexReader {
        defer { skeleton = nil }
        let header = IndexHeader(
            root: root.multihashKey32, shardCount: shards.count, entryCount: entries.count,
            skeletonByteCount: Int(skeleton?.byteCount ?? 0))
        let file = try IndexSpool(scratch: scratch)
        try header.encoded.withUnsafeBytes { try file.append($0) }
        for shard in shards {
            precondition(shard.byteCount == IndexHeader.shardByteCount, "not the CID of a shard")
            try shard.bytes.withUnsafeBytes { try file.append($0) }
        }
        let fanOut = try writeEntries(header, to: file)
        try file.move(contentsOf: fanOut)
        if let skeleton { try file.move(contentsOf: skeleton) }
        return try file.finish(root: root)
    }

    private func appendToSkeleton(_ node: UnsafeRawBufferPointer) throws -> Int {
        let file = try skeleton ?? scratch.makeFile()
        skeleton = file
        return Int(try file.append(node))
    }

    /// - Returns: The fan-out table: the first entry of each bucket, then the entry count.
    private func writeEntries(_ header: IndexHeader, to file: IndexSpool) throws -> any ScratchFile
    {
        let fanOut = try scratch.makeFile()
        var position: UInt64 = 0
        var nextBucket = 0
        func startBuckets(through bucket: Int) throws {
            while nextBucket <= bucket {
                _ = try withUnsafeBytes(of: position.bigEndian) { try fanOut.append($0) }
                nextBucket += 1
            }
        }
        try entries.forEachSorted { record in
            try startBuckets(through: header.bucket(ofKeyPrefix: record.word(at: 0)))
            try file.append(record)
            position += 1
        }
        try startBuckets(through: header.bucketCount)
        return fanOut
    }
}
