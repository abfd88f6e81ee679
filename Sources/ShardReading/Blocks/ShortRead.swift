import Importer
import Multiformats
import NIOCore

/// Reads a short range of a file into one buffer, without the planning and read-ahead of a stream.
package struct ShortRead {
    /// The result is outside the read budget, like the bytes that a connection buffers.
    package static let byteCountLimit = 128 << 10
    /// Blocks are read one after the other, so a range with more leaves is left to a stream.
    private static let leafLimit = 2

    private let dataset: DatasetReader
    /// The block that was read last, with its share of the read budget.
    private var held: (cid: CID, bytes: ByteBuffer, memory: ReadBudget.Reservation?)?

    /// - Parameter block: The verified bytes of `file`.
    /// - Returns: `nil` if the range is too long or has too many blocks.
    package static func bytes(
        _ range: Range<Int>, ofFile file: CID, block: ByteBuffer, in dataset: DatasetReader
    ) async throws -> ByteBuffer? {
        guard range.count <= byteCountLimit else { return nil }
        var read = ShortRead(dataset: dataset, held: (file, block, nil))
        var walk = try FileWalk(root: file, range: range)
        var result = ByteBuffer()
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                try await read.block(cid).withUnsafeReadableBytes { try walk.supply($0, for: cid) }
                guard walk.lookahead(leafLimit + 1).count <= leafLimit else { return nil }
            case .leaf(let leaf):
                let part = try await read.wantedBytes(of: leaf)
                // A stalled client must not keep a large buffer alive through a slice of it.
                if part.readableBytes == range.count, part.storageCapacity <= byteCountLimit {
                    return part
                }
                result.reserveCapacity(range.count)
                result.writeImmutableBuffer(part)
            case .inlineData(let bytes): result.writeBytes(bytes)
            case .done: return result
            }
        }
    }

    private mutating func wantedBytes(of leaf: FileLeaf) async throws -> ByteBuffer {
        let reader = dataset.reader
        let neededByteCount = leaf.fileRange.count + PieceDigests.pieceByteCount
        let isPartial =
            leaf.cid.codec == .raw && leaf.cid != held?.cid
            && neededByteCount <= leaf.leafByteCount / 2
        let digests = isPartial ? reader.pieceDigests[leaf.cid] : nil
        if let digests, digests.blockByteCount == leaf.leafByteCount,
            let location = try await dataset.hints.index?.find(leaf.cid)?.location,
            let bytes = try await reader.shards.read(
                leaf.offsetInLeaf..<leaf.offsetInLeaf + leaf.fileRange.count, of: location,
                digests: digests)
        {
            return bytes
        }
        var bytes = try await block(leaf.cid)
        let wanted = try bytes.withUnsafeReadableBytes { try leaf.wantedRange(in: $0) }
        if isPartial, digests == nil, dataset.hints.index != nil {
            let digests = try await reader.environment.storage.hashers.run { [bytes] in
                PieceDigests(ofVerified: bytes)
            }
            reader.pieceDigests.insert(digests, for: leaf.cid, cost: digests.cacheCost)
        }
        bytes.moveWriterIndex(to: bytes.readerIndex + wanted.upperBound)
        bytes.moveReaderIndex(forwardBy: wanted.lowerBound)
        return bytes
    }

    private mutating func block(_ cid: CID) async throws -> ByteBuffer {
        if let held, held.cid == cid { return held.bytes }
        // Waiting for memory while holding some could deadlock.
        held = nil
        let byteCount = try await dataset.hints.index?.find(cid)?.location.byteCount
        let memory = try await dataset.reader.budget.reserve(
            byteCount ?? ReadingLimits.maximumBlockByteCount)
        let bytes = try await dataset.block(cid)
        held = (cid, bytes, memory)
        return bytes
    }
}
