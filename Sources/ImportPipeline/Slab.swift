import Importer
import Multiformats
import PosixIO

/// What happened, in the order of the input, while a slab was filled.
enum ImportStep: Sendable {
    case beginFile(ImportPath, EntryMetadata)
    /// Chunks of the open file, as positions in the slab's chunk list.
    case chunks(Range<Int>)
    case endFile
    /// A leaf or the end of the open file, from an earlier import.
    case known(ImportRecord)
    case hashedFile(ImportPath, HashedFile)
    case directory(ImportPath, EntryMetadata)
    case symlink(ImportPath, target: [UInt8], EntryMetadata)
    case hardLink(ImportPath, target: ImportPath)
    case specialFile(ImportPath)
}

/// A large buffer of input bytes with the chunks cut from it and the steps that use them.
///
/// Work crosses threads once per slab, not once per chunk: the importing task fills it, one worker
/// hashes all of its chunks, and the importing task then takes the steps in order.
///
/// `@unchecked Sendable`: exactly one side owns the contents at any time. The importing task owns
/// them until `submit` and again after `hashed()` returned; between the two the worker does. The
/// hand-overs go through the completion.
final class Slab: @unchecked Sendable {
    struct Chunk {
        var offset: Int
        var byteCount: Int
    }

    /// Bytes that the worker reads from a file right before it hashes them.
    struct Fill {
        let file: FileDescriptor
        var fileOffset: Int
        var bufferOffset: Int
        var byteCount: Int
        /// Told how many bytes were read; throws when the file is no longer what it was.
        let check: @Sendable (Int) throws -> Void
    }

    let buffer: AlignedBuffer
    /// Bytes that are there, or will be once the fills are done.
    var filledByteCount = 0
    var chunks: [Chunk] = []
    var steps: [ImportStep] = []
    /// By ascending offset in the buffer.
    var fills: [Fill] = []
    private(set) var cids: [CID] = []
    private var hashing: Completion<Void>?

    init(byteCount: Int) {
        buffer = .pooled(byteCount: byteCount)
    }

    /// What the slab counts for in the `SlabPool`.
    var unitCount: Int { max(1, buffer.byteCount / SlabPool.unitByteCount) }

    func bytes(of chunk: Chunk) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: buffer.base + chunk.offset, count: chunk.byteCount)
    }

    /// Hands the chunks to a worker. Until `hashed()` has returned, nobody else may touch the slab.
    func submit(
        to workers: WorkerPool, encoder: LeafEncoder, function: HashFunction, laneCount: Int
    ) {
        hashing = workers.start { [self] in try hashChunks(encoder, function, laneCount) }
    }

    /// Waits until the worker is done with the slab.
    func hashed() async throws {
        try await hashing?.value()
    }

    var isHashed: Bool { hashing?.isDone ?? false }

    private static let smallestFillByteCount = 256 << 10

    /// Does the fills as far as they lie below `end` in the buffer.
    private func fill(upTo end: Int) throws {
        while let first = fills.first, first.bufferOffset < end {
            let count = min(first.byteCount, end - first.bufferOffset)
            try first.file.readAll(
                into: UnsafeMutableRawBufferPointer(
                    start: buffer.base + first.bufferOffset, count: count),
                at: first.fileOffset)
            try first.check(count)
            if count == first.byteCount {
                fills.removeFirst()
            } else {
                fills[0].fileOffset += count
                fills[0].bufferOffset += count
                fills[0].byteCount -= count
            }
        }
    }

    /// Chunks that are hashed together, at most.
    private static let batchChunkCount = 64

    private func hashChunks(_ encoder: LeafEncoder, _ function: HashFunction, _ laneCount: Int)
        throws
    {
        let hasher = try BlockHasher(function)
        let width = LeafEncoder.maximumFrameByteCount
        let frames = UnsafeMutableRawBufferPointer.allocate(
            byteCount: Self.batchChunkCount * width, alignment: 8)
        defer { frames.deallocate() }
        cids.reserveCapacity(chunks.count)
        var filledEnd = 0
        while cids.count < chunks.count {
            let batch = nextBatch(laneCount: laneCount)
            if let last = batch.last, last.offset + last.byteCount > filledEnd {
                filledEnd = max(
                    last.offset + last.byteCount, filledEnd + Self.smallestFillByteCount)
                try fill(upTo: filledEnd)
            }
            let blocks = batch.enumerated().map { position, chunk -> BatchSHA256.Parts in
                let frame = UnsafeMutableRawBufferPointer(rebasing: frames[(position * width)...])
                let (prefix, suffix) = encoder.parts(chunkByteCount: chunk.byteCount, frame)
                return (prefix, bytes(of: chunk), suffix)
            }
            cids += try encoder.cids(of: blocks, hasher: hasher)
        }
    }

    /// Large chunks that must be read first go one per lane, so that they are hashed while cached.
    private func nextBatch(laneCount: Int) -> ArraySlice<Chunk> {
        let rest = chunks[cids.count...]
        guard !fills.isEmpty else { return rest.prefix(Self.batchChunkCount) }
        let pairCount = max(1, Self.smallestFillByteCount / max(1, chunks[cids.count].byteCount))
        return rest.prefix(min(max(laneCount, 2 * pairCount), Self.batchChunkCount))
    }
}

extension LeafEncoder {
    /// The prefix and suffix that make a block of a chunk, written to `frame`.
    func parts(
        chunkByteCount: Int, _ frame: UnsafeMutableRawBufferPointer
    ) -> (prefix: UnsafeRawBufferPointer, suffix: UnsafeRawBufferPointer) {
        let (prefixByteCount, suffixByteCount) = self.frame(
            chunkByteCount: chunkByteCount, into: frame)
        let bytes = UnsafeRawBufferPointer(frame)
        return (
            UnsafeRawBufferPointer(rebasing: bytes[..<prefixByteCount]),
            UnsafeRawBufferPointer(
                rebasing: bytes[prefixByteCount..<prefixByteCount + suffixByteCount])
        )
    }
}
