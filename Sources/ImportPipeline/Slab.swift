import Hashing
import Importer
import Multiformats
import PosixIO
import Synchronization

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
/// Work crosses threads once per slab, not once per chunk: the importing task fills it, other threads
/// hash all of its chunks, and the importing task then takes the steps in order.
///
/// `@unchecked Sendable`: exactly one side owns the contents at any time. The importing task owns
/// them until `submit` and again after `hashed()` returned; between the two it only counts the chunks. The
/// hand-overs go through the completion.
final class Slab: @unchecked Sendable {
    struct Chunk {
        var offset: Int
        var byteCount: Int
    }

    /// Bytes that a worker reads from a file before they are hashed.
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
    /// Set if the fills are slow. They then run concurrently, and occupy no hashing thread.
    var readers: WorkerPool?
    private(set) var cids: [CID] = []
    private let hashing = Completion<Void>()
    private var ticket: HashTicket?

    init(unitCount: Int) {
        buffer = .pooled(byteCount: unitCount * SlabPool.unitByteCount)
    }

    /// What the slab counts for in the `SlabPool`.
    var unitCount: Int { buffer.byteCount / SlabPool.unitByteCount }

    func bytes(of chunk: Chunk) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: buffer.base + chunk.offset, count: chunk.byteCount)
    }

    /// Starts computing the CIDs. The slab must not change until `hashed()` has returned.
    func submit(to workers: WorkerPool, encoder: LeafEncoder, function: HashFunction) {
        let ticket = HashTicket(isBulk: !fills.isEmpty && readers == nil)
        self.ticket = ticket
        let start: @Sendable () -> Void = { [self] in
            do {
                for part in exchange(&fills, with: []) { try read(part) }
                try hash(encoder, function, ticket: ticket)
            } catch {
                hashing.resolve(.failure(error))
            }
        }
        if let readers {
            readConcurrently(on: readers) { workers.submit(start) }
        } else if fills.isEmpty, function == .sha2_256, chunks.count <= Self.sharedChunkLimit {
            start()
        } else {
            workers.submit(start)
        }
    }

    /// Waits until no other thread uses the slab.
    func hashed() async throws {
        try await ticket?.wait(for: hashing)
    }

    var isHashed: Bool { hashing.isDone }

    private func read(_ part: Fill) throws {
        try part.file.readAll(
            into: .init(start: buffer.base + part.bufferOffset, count: part.byteCount),
            at: part.fileOffset)
        try part.check(part.byteCount)
    }

    /// The last read calls `next`, or reports the first error.
    private func readConcurrently(on readers: WorkerPool, then next: @escaping @Sendable () -> Void)
    {
        let parts = exchange(&fills, with: [])
        let progress = Mutex<(remaining: Int, failure: (any Error)?)>((parts.count, nil))
        for part in parts {
            readers.submit { [self] in
                let result = Result { try read(part) }
                let (remaining, failure) = progress.withLock { progress in
                    if case .failure(let error) = result, progress.failure == nil {
                        progress.failure = error
                    }
                    progress.remaining -= 1
                    return progress
                }
                guard remaining == 0 else { return }
                if let failure { hashing.resolve(.failure(failure)) } else { next() }
            }
        }
    }

    /// More chunks fill the lanes without the `HashService`, where each of them would cost memory.
    private static let sharedChunkLimit = 256

    private func hash(_ encoder: LeafEncoder, _ function: HashFunction, ticket: HashTicket) throws {
        if function == .sha2_256, chunks.count <= Self.sharedChunkLimit {
            let leaves = FramedLeaves(chunks.map(bytes(of:)), encoder: encoder)
            return ticket.submit(leaves.blocks) { [self] digests in
                cids = leaves.cids(from: digests)
                hashing.resolve(.success(()))
            }
        }
        ticket.withdraw()
        let hasher = try BlockHasher(function)
        while cids.count < chunks.count {
            let group = chunks[cids.count...].prefix(Self.sharedChunkLimit)
            cids += try FramedLeaves(group.map(bytes(of:)), encoder: encoder).cids(using: hasher)
        }
        hashing.resolve(.success(()))
    }
}

/// Chunks with the frames that make leaf blocks of them.
///
/// `@unchecked Sendable`: the memory does not change after initialization.
private final class FramedLeaves: @unchecked Sendable {
    let blocks: [BatchSHA256.Parts]
    private let encoder: LeafEncoder
    private let frames: UnsafeMutableRawBufferPointer

    init(_ chunks: [UnsafeRawBufferPointer], encoder: LeafEncoder) {
        let width = LeafEncoder.maximumFrameByteCount
        let frames = UnsafeMutableRawBufferPointer.allocate(
            byteCount: chunks.count * width, alignment: 8)
        blocks = chunks.enumerated().map { position, chunk in
            let frame = UnsafeMutableRawBufferPointer(rebasing: frames[(position * width)...])
            let (prefix, suffix) = encoder.parts(chunkByteCount: chunk.count, frame)
            return (prefix, chunk, suffix)
        }
        self.encoder = encoder
        self.frames = frames
    }

    deinit { frames.deallocate() }

    func cids(from digests: [[UInt8]]) -> [CID] {
        withExtendedLifetime(self) { zip(blocks, digests).map(encoder.cid(of:digest:)) }
    }

    func cids(using hasher: BlockHasher) throws -> [CID] {
        defer { withExtendedLifetime(self) {} }
        if hasher.function == .sha2_256 { return cids(from: BatchSHA256.digests(ofParts: blocks)) }
        return try blocks.map { try encoder.cid($0.prefix, $0.payload, $0.suffix, hasher: hasher) }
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
