import Multiformats
import PosixIO
import SharedBuffers
import Synchronization

import struct NIOCore.ByteBuffer

/// Reads of byte ranges that span several blocks.
extension ShardFile {
    private static let alignment = SegmentWriter.alignment
    private static let directByteCount = 256 << 10
    /// Bounds `directReads` in a very large file.
    private static let directReadLimit = 1024

    /// Reads a range without verifying it.
    ///
    /// The first read of a large range bypasses the page cache: filling the cache costs more CPU than
    /// hashing, and most bulk data is read once. Repeated reads use it. So do all reads from a hard
    /// disk, which is limited by its seeks.
    ///
    /// - Returns: The bytes, and a record if they are in the page cache.
    package func read(_ range: Range<Int>) throws -> (bytes: ByteBuffer, cached: CachedRead?) {
        if let hardDisk { prefetch(for: range, from: hardDisk) }
        guard range.count >= VerifiedBlocks.leastByteCount else {
            var bytes = ByteBuffer()
            try bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: range.count) {
                try file.readAll(into: .init(rebasing: $0[..<range.count]), at: range.lowerBound)
                return range.count
            }
            return (bytes, nil)
        }
        if hardDisk != nil {
            // A prefetch may have replaced verified bytes in the page cache.
            let bytes = try ByteBuffer(pooledByteCount: range.count) {
                try file.readAll(into: .init(rebasing: $0[..<range.count]), at: range.lowerBound)
            }
            return (bytes, nil)
        }
        if range.count >= Self.directByteCount, let direct = descriptor(forFirstReadOf: range) {
            let space = AlignedBuffer.pooled(byteCount: range.count + 2 * Self.alignment)
            let start = try readAligned(range, from: direct, into: space.bytes)
            var bytes = ByteBuffer(sharing: space, byteCount: start + range.count)
            bytes.moveReaderIndex(to: start)
            return (bytes, nil)
        }
        let space = AlignedBuffer.pooled(byteCount: range.count)
        let changeTime = try file.loadChangeTime()
        if !file.readCached(into: space.bytes, at: range.lowerBound) {
            verified.remove(overlapping: range)
            try file.readAll(into: space.bytes, at: range.lowerBound)
        }
        let cached = CachedRead(verified: verified, changeTime: changeTime)
        return (ByteBuffer(sharing: space, byteCount: range.count), cached)
    }

    /// Reads the aligned range around `range`, as direct I/O requires.
    ///
    /// - Returns: The offset of the requested bytes in `space`.
    func readAligned(
        _ range: Range<Int>, from descriptor: FileDescriptor,
        into space: UnsafeMutableRawBufferPointer
    ) throws -> Int {
        let skipped = range.lowerBound % Self.alignment
        let start = range.lowerBound - skipped
        let needed = skipped + range.count
        let whole = (needed + Self.alignment - 1) / Self.alignment * Self.alignment
        var done = 0
        while done < needed {
            let count = try descriptor.readSome(
                into: UnsafeMutableRawBufferPointer(rebasing: space[done..<whole]), at: start + done
            )
            guard count > 0 else {
                throw IOError(
                    "read", path, .endOfFile(offset: start + done, missingByteCount: needed - done))
            }
            done += count
        }
        return skipped
    }

    private func prefetch(for range: Range<Int>, from hardDisk: HardDisk) {
        let ahead = sequentialReads.withLock { $0.prefetchRange(for: range) }
        hardDisk.prefetch(ahead.clamped(to: 0..<byteCount), of: file)
    }

    private func descriptor(forFirstReadOf range: Range<Int>) -> FileDescriptor? {
        directReads.withLock { reads in
            if reads.starts.count >= Self.directReadLimit { reads.starts.removeAll() }
            guard reads.starts.insert(range.lowerBound).inserted else { return nil }
            // Without direct I/O the read is only slower.
            if reads.file == nil { reads.file = try? file.reopen(isDirect: true) }
            return reads.file
        }
    }
}

/// A read through the page cache, whose blocks may have been verified before.
package struct CachedRead: Sendable {
    fileprivate let verified: VerifiedBlocks
    fileprivate let changeTime: Int64

    package func isVerified(_ cid: CID, at range: Range<Int>) -> Bool {
        range.count >= VerifiedBlocks.leastByteCount
            && verified.contains(block(cid, range), changeTime: changeTime)
    }

    package func record(_ cid: CID, at range: Range<Int>, isIntact: Bool) {
        if !isIntact {
            verified.removeAll()
        } else if range.count >= VerifiedBlocks.leastByteCount {
            verified.insert(block(cid, range), changeTime: changeTime)
        }
    }

    private func block(_ cid: CID, _ range: Range<Int>) -> VerifiedBlocks.Block {
        VerifiedBlocks.Block(cid: cid, offset: range.lowerBound, byteCount: range.count)
    }
}
