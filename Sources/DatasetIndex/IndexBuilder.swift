import Multiformats
import Spill

/// Builds the index of a dataset in bounded memory. Calls may block on scratch files.
///
/// `@unchecked Sendable`: one task owns the builder, and waits whenever it passes it to a worker.
package final class IndexBuilder: @unchecked Sendable {
    /// The skeleton's copy of a block.
    package enum Node {
        case bytes(UnsafeRawBufferPointer)
        /// A position in the `ExternalNodes` that `finish` gets.
        case external(offset: Int)
    }

    private let scratch: any ScratchSpace
    private let entries: ExternalSorter
    private var skeleton: (any ScratchFile)?
    private let entry = UnsafeMutableRawBufferPointer.allocate(
        byteCount: IndexEntry.byteCount, alignment: 8)
    private let packed = UnsafeMutableRawBufferPointer.allocate(
        byteCount: PackedEntry.maximumByteCount, alignment: 8)

    package init(scratch: any ScratchSpace, memoryByteLimit: Int = 8 << 20) {
        self.scratch = scratch
        entries = ExternalSorter(scratch: scratch, memoryByteLimit: memoryByteLimit)
    }

    deinit {
        entry.deallocate()
        packed.deallocate()
    }

    /// Records a block. Blocks may come in any order, and once for each place that stores them.
    ///
    /// - Parameter node: The block's bytes if `Skeleton.includes` it, otherwise `nil`.
    package func add(_ cid: CID, at extent: BlockExtent, node: UnsafeRawBufferPointer? = nil) throws
    {
        try add(key: cid.multihashKey32, codec: cid.codec, at: extent, node: node.map(Node.bytes))
    }

    /// Records a block that is known from another index.
    package func add(key: Key32, codec: Codec, at extent: BlockExtent, node: Node? = nil) throws {
        var (nodeOffset, isExternal): (Int?, Bool) = (nil, false)
        switch node {
        case .bytes(let bytes):
            precondition(bytes.count == extent.byteCount, "a node is a whole block")
            nodeOffset = try appendToSkeleton(bytes)
        case .external(let offset): (nodeOffset, isExternal) = (offset, true)
        case nil: break
        }
        IndexEntry(key: key, codec: codec, extent: extent, nodeOffset: nodeOffset).write(to: entry)
        let count = PackedEntry.pack(.init(entry), isExternal: isExternal, into: packed)
        try entries.add(UnsafeRawBufferPointer(rebasing: packed[..<count]))
    }

    /// Writes the index to a scratch file and leaves the builder empty.
    ///
    /// - Parameter shards: The table that `BlockExtent.shard` refers to.
    package func finish(root: CID, shards: [CID], external: ExternalNodes? = nil) throws
        -> IndexReader
    {
        defer { skeleton = nil }
        let header = IndexHeader(
            root: root.multihashKey32, shardCount: shards.count, entryCount: entries.count,
            skeletonByteCount: copiedByteCount + (external?.byteCount ?? 0))
        let file = try IndexSpool(scratch: scratch)
        try header.encoded.withUnsafeBytes { try file.append($0) }
        for shard in shards {
            precondition(shard.byteCount == IndexHeader.shardByteCount, "not the CID of a shard")
            try shard.bytes.withUnsafeBytes { try file.append($0) }
        }
        let fanOut = try writeEntries(header, to: file)
        try file.move(contentsOf: fanOut)
        if let skeleton { try file.move(contentsOf: skeleton) }
        return try file.finish(root: root, followedBy: external)
    }

    private var copiedByteCount: Int { Int(skeleton?.byteCount ?? 0) }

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
        let externalOffset = copiedByteCount
        try entries.forEachSorted { record in
            try startBuckets(through: header.bucket(ofKeyPrefix: record.word(at: 0)))
            PackedEntry.unpack(record, externalOffset: externalOffset, into: entry)
            try file.append(UnsafeRawBufferPointer(entry))
            position += 1
        }
        try startBuckets(through: header.bucketCount)
        return fanOut
    }
}
