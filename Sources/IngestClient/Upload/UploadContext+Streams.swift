import FileImport
import PosixIO
import ShardPlanner
import Synchronization

/// What the service has reported about streams, for all uploads of a command.
final class StreamSupport: Sendable {
    /// The streams for each address; `nil` until the service has been asked.
    fileprivate let limit = Mutex<Int?>(nil)
}

extension UploadContext {
    /// An upload with fewer new bytes uses no streams, because it would fill only one.
    package static let streamedByteCount = 2 * StreamUnit.fullByteCount
    /// Applies behind a proxy that hides the service's limit.
    private static let assumedStreamLimit = 4
    /// The most scratch space that a plan takes for each block.
    private static let scratchByteCountPerBlock = 200

    /// The most streams of one upload that uses so many addresses.
    func streamsPerUpload(addressCount: Int) async throws -> Int {
        if let streamCount { return streamCount }
        let offered = try await streamLimit() * addressCount
        // The walk needs most of a low limit on open files.
        let descriptors = (OpenFileLimit.current - 16) / 8
        let units = StreamUnit.memoryByteCount / StreamUnit.leastByteCount
        return max(1, min(offered, descriptors, units, 64) / jobCount)
    }

    func warnIfScratchIsShort(blockCount: Int) {
        let directory = workshop.scratch.directory
        let needed = min(blockCount, 1 << 50) * Self.scratchByteCountPerBlock
        // A small plan stays in memory.
        guard needed > 1 << 20 else { return }
        // An unusable directory is reported when a file is needed there, which it may never be.
        guard let free = try? FileSystem.loadSpace(directory).freeByteCount, needed > free else {
            return
        }
        notify(
            "warning: this upload needs about \(ByteCountText.text(needed)) of temporary files in "
                + "\(directory), which has \(ByteCountText.text(free)) free; set TMPDIR to a larger "
                + "local disk, or use larger blocks (--chunker size-1048576)")
    }

    private func streamLimit() async throws -> Int {
        if let known = streamSupport.limit.withLock(\.self) { return known }
        let limit = try await retrying { try await client.streamLimit() } ?? Self.assumedStreamLimit
        streamSupport.limit.withLock { $0 = limit }
        return limit
    }
}
