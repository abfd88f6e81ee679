import Multiformats
import PosixIO
import Synchronization

/// Reads of byte ranges that span several blocks.
extension ShardFile {
    private static let alignment = SegmentWriter.alignment
    private static let directByteCount = 256 << 10
    /// Bounds `directReads` in a very large file.
    private static let directReadLimit = 1024

    /// The buffer size that `read` needs, including slack for alignment.
    package static func spaceByteCount(toRead range: Range<Int>) -> Int {
        range.count + (range.count >= directByteCount ? 3 * alignment : 0)
    }

    /// Reads a range without verifying it.
    ///
    /// The first read of a large range bypasses the page cache: filling the cache costs more CPU than
    /// hashing, and most bulk data is read once. Repeated reads use it.
    ///
    /// - Returns: The offset of the bytes in `space`, and a record if they are in the page cache.
    package func read(
        _ range: Range<Int>, into space: UnsafeMutableRawBufferPointer
    ) throws -> (start: Int, cached: CachedRead?) {
        if range.count >= Self.directByteCount, let direct = descriptor(forFirstReadOf: range) {
            let padding = -Int(bitPattern: space.baseAddress) & (Self.alignment - 1)
            let aligned = UnsafeMutableRawBufferPointer(rebasing: space[padding...])
            return (padding + (try readAligned(range, from: direct, into: aligned)), nil)
        }
        let target = UnsafeMutableRawBufferPointer(rebasing: space[..<range.count])
        guard range.count >= VerifiedBlocks.leastByteCount else {
            try file.readAll(into: target, at: range.lowerBound)
            return (0, nil)
        }
        let changeTime = try file.loadChangeTime()
        if !file.readCached(into: target, at: range.lowerBound) {
            verified.remove(overlapping: range)
            try file.readAll(into: target, at: range.lowerBound)
        }
        return (0, CachedRead(verified: verified, changeTime: changeTime))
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

    private func descriptor(forFirstReadOf range: Range<Int>) -> FileDescriptor? {
        let isFirst = directReads.withLock { starts in
            if starts.count >= Self.directReadLimit { starts.removeAll() }
            return starts.insert(range.lowerBound).inserted
        }
        // Without direct I/O the read is only slower.
        return isFirst ? try? file.reopen(isDirect: true) : nil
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
