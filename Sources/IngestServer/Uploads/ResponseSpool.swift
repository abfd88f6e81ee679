import NIOCore
import ShardPlanner
import Spill
import Synchronization

/// A queue of response bytes that overflows to disk, so an upload never waits for its client to read.
final class ResponseSpool: Sendable {
    private struct Queue {
        /// The oldest bytes, from `readOffset` on.
        var file: (any ScratchFile)?
        var readOffset: UInt64 = 0
        /// The bytes that follow those in the file.
        var memory: [UInt8] = []
        var fileByteLimit: UInt64
    }

    private static let memoryByteCount = 1 << 20
    /// Deep paths can make a response hundreds of times larger than its request. A limit relative
    /// to the request protects the disk without limiting the number of files.
    private static let bytesPerRequestByte: UInt64 = 32

    private let scratch: any ScratchSpace
    /// Locked because the import appends from a synchronous callback while the writer takes.
    private let queue: Mutex<Queue>

    /// - Parameter fileByteLimit: The disk space allowed before any call to `raiseLimit`.
    init(scratch: any ScratchSpace, fileByteLimit: UInt64 = 1 << 30) {
        self.scratch = scratch
        queue = Mutex(Queue(fileByteLimit: fileByteLimit))
    }

    var isEmpty: Bool { queue.withLock { $0.file == nil && $0.memory.isEmpty } }

    func raiseLimit(forRequestBytes count: Int) {
        queue.withLock { $0.fileByteLimit += UInt64(count) * Self.bytesPerRequestByte }
    }

    /// Appends all of `bytes`, or none if it throws.
    func append(_ bytes: [UInt8]) throws {
        try queue.withLock { queue in
            if queue.memory.count + bytes.count > Self.memoryByteCount { try spill(&queue) }
            queue.memory += bytes
        }
    }

    /// Removes and returns the oldest bytes, up to about 1 MiB; nil if there are none.
    func take() throws -> ByteBuffer? {
        try queue.withLock { try Self.take(from: &$0) }
    }

    private func spill(_ queue: inout Queue) throws {
        let file = try queue.file ?? scratch.makeFile()
        guard file.byteCount < queue.fileByteLimit else {
            throw Problem(
                .bodyTooLarge,
                "the buffered response exceeds \(ByteCountText.text(Int(clamping: queue.fileByteLimit))); use shorter paths, or "
                    + "a resumable upload, which returns only the root")
        }
        _ = try queue.memory.withUnsafeBytes { try file.append($0) }
        queue.file = file
        queue.memory.removeAll(keepingCapacity: true)
    }

    private static func take(from queue: inout Queue) throws -> ByteBuffer? {
        guard let file = queue.file else {
            defer { queue.memory.removeAll(keepingCapacity: true) }
            return queue.memory.isEmpty ? nil : ByteBuffer(bytes: queue.memory)
        }
        let offset = queue.readOffset
        let count = Int(min(file.byteCount - offset, UInt64(memoryByteCount)))
        var part = ByteBufferAllocator().buffer(capacity: count)
        try part.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { space in
            try file.read(
                at: offset, into: UnsafeMutableRawBufferPointer(rebasing: space[..<count]))
            return count
        }
        queue.readOffset += UInt64(count)
        if queue.readOffset == file.byteCount { (queue.file, queue.readOffset) = (nil, 0) }
        return part
    }
}
