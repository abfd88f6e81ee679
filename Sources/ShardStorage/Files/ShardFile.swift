import Multiformats
import PosixIO
import Synchronization

/// Why a sealed shard file cannot be used.
package enum ShardFileError: Error, CustomStringConvertible {
    case damaged(path: String, String)
    case truncated(path: String, byteCount: Int, expected: Int)
    case unreadable(path: String, IOError)
    case gone(path: String)

    package var description: String {
        switch self {
        case .damaged(let path, let reason): "shard file \(path) is corrupt: \(reason)"
        case .truncated(let path, let found, let expected):
            "shard file \(path) is truncated: it has \(found) bytes, but its header declares "
                + "\(expected)"
        case .unreadable(let path, let cause):
            "shard file \(path) cannot be read: \(cause)"
        case .gone(let path): "shard file \(path) is missing"
        }
    }
}

/// A sealed shard, open for reading. Its file is closed with the last reference.
package final class ShardFile: Sendable {
    package let copy: ShardCopyID
    package let serial: UInt32
    package let path: String
    package let byteCount: Int
    let file: FileDescriptor
    private let header: CARv2.Header
    private let index: MultihashIndex
    let verified = VerifiedBlocks()
    /// Start offsets of the ranges that were read with direct I/O, and the descriptor for it.
    let directReads = Mutex<(starts: Set<Int>, file: FileDescriptor?)>(([], nil))
    /// Set if the file is on a hard disk other than the data directory's.
    let hardDisk: HardDisk?
    let sequentialReads = Mutex(SequentialReads())
    private let onClose = Mutex<(@Sendable () -> Void)?>(nil)

    package init(path: String, copy: ShardCopyID, serial: UInt32, on hardDisk: HardDisk? = nil)
        throws
    {
        self.hardDisk = hardDisk
        self.path = path
        self.copy = copy
        self.serial = serial
        let file = try FileDescriptor(path, for: .read)
        self.file = file
        let byteCount = try file.loadByteCount()
        self.byteCount = byteCount
        guard byteCount > CARv2.Header.byteCount else {
            throw ShardFileError.truncated(
                path: path, byteCount: byteCount, expected: CARv2.Header.byteCount)
        }
        let start = try file.readBytes(0..<CARv2.Header.byteCount)
        let header: CARv2.Header
        do {
            header = try start.withUnsafeBytes { try CARv2.Header(decoding: $0) }
        } catch {
            throw ShardFileError.damaged(path: path, "\(error)")
        }
        let indexOffset = Int(clamping: header.indexOffset)
        guard indexOffset > 0, indexOffset < byteCount else {
            throw ShardFileError.truncated(path: path, byteCount: byteCount, expected: indexOffset)
        }
        self.header = header
        do {
            index = try MultihashIndex(byteCount: UInt64(byteCount - indexOffset)) {
                offset, space in
                try file.readAll(into: space, at: indexOffset + Int(offset))
            }
        } catch let error as IOError {
            throw error
        } catch {
            throw ShardFileError.damaged(path: path, "\(error)")
        }
    }

    deinit {
        onClose.withLock { $0 }?()
    }

    /// Calls `body` when nobody reads the file any more.
    func whenClosed(_ body: @escaping @Sendable () -> Void) {
        onClose.withLock { $0 = body }
    }

    /// Where a block lies, or `nil` when it is not in this shard.
    package func locate(_ cid: CID) throws -> BlockLocation? {
        let indexOffset = Int(header.indexOffset)
        let found = try index.sectionOffset(of: cid) { [file] offset, space in
            try file.readAll(into: space, at: indexOffset + Int(offset))
        }
        guard let offset = found else { return nil }
        guard offset < header.dataByteCount else {
            throw ShardFileError.damaged(path: path, "the index points past the end of the data")
        }
        let start = Int(header.dataOffset) + Int(offset)
        let section = try readSectionHead(at: start, end: payloadRange.upperBound)
        // The index has a row for an envelope, and one for its block.
        guard section.cid.isEnvelope, section.cid.multihashKey32 != cid.multihashKey32 else {
            return section
        }
        return try locateBlock(in: section)
    }

    private func locateBlock(in section: BlockLocation) throws -> BlockLocation {
        let count = min(section.byteCount, BlockEnvelope.maximumHeaderByteCount)
        let bytes = try file.readBytes(section.offset..<section.offset + count)
        guard section.byteCount <= BlockEnvelope.maximumByteCount,
            let envelope = bytes.withUnsafeBytes({ BlockEnvelope(parsing: $0) })
        else {
            throw ShardFileError.damaged(
                path: path, "the envelope at byte \(section.offset) is invalid")
        }
        return BlockLocation(
            file: self, cid: envelope.block, offset: section.offset,
            byteCount: envelope.blockByteCount, envelopeByteCount: section.byteCount)
    }

    private func readSectionHead(at start: Int, end: Int) throws -> BlockLocation {
        let head = try file.readBytes(start..<min(start + 10 + CID.maximumByteCount, end))
        return try head.withUnsafeBytes { bytes in
            var position = 0
            let contentByteCount: UInt64
            let cid: CID
            do {
                contentByteCount = try Varint.decode(bytes, at: &position)
                let cidStart = position
                cid = try CID.decode(bytes, at: &position)
                guard contentByteCount <= UInt64(end - start) else {
                    throw ShardFileError.damaged(
                        path: path, "the section at byte \(start) is too long")
                }
                let blockByteCount = Int(contentByteCount) - (position - cidStart)
                guard blockByteCount >= 0, start + position + blockByteCount <= end else {
                    throw ShardFileError.damaged(
                        path: path, "the section at byte \(start) is too long")
                }
                return BlockLocation(
                    file: self, cid: cid, offset: start + position, byteCount: blockByteCount)
            } catch let error as ShardFileError {
                throw error
            } catch {
                throw ShardFileError.damaged(path: path, "section at byte \(start): \(error)")
            }
        }
    }

    /// Reads every digest of the index, in its order, as keys of the block catalogue.
    func forEachKey(_ body: (UInt64) throws -> Void) throws {
        try forEachIndexRow { function, digest, _ in
            try body(CatalogueKey.key(function: function, digest: digest))
        }
    }

    /// Reads the digest and the section offset of every row of the index, in its order.
    func forEachIndexRow(
        _ body: (HashFunction, _ digest: UnsafeRawBufferPointer, _ offset: UInt64) throws -> Void
    ) throws {
        let indexOffset = Int(header.indexOffset)
        try index.forEachRow(
            read: { [file] offset, space in
                try file.readAll(into: space, at: indexOffset + Int(offset))
            }, body)
    }

    /// Opens the file once more to read it as it is on disk from front to back.
    package func makeReader() -> ShardFileReader {
        // Without direct I/O it takes longer, no more.
        ShardFileReader(shard: self, file: (try? file.reopen(isDirect: true)) ?? file)
    }

    /// Reads a block and tells whether it matches its CID.
    fileprivate func read(
        _ block: VerifiedBlocks.Block, into space: UnsafeMutableRawBufferPointer
    ) throws -> Bool {
        let isRemembered = hardDisk == nil && block.byteCount >= VerifiedBlocks.leastByteCount
        let changeTime = isRemembered ? try file.loadChangeTime() : nil
        if let changeTime, verified.contains(block, changeTime: changeTime),
            file.readCached(into: space, at: block.offset)
        {
            return true
        }
        try file.readAll(into: space, at: block.offset)
        guard try BlockVerifier().verifySection(block.cid, UnsafeRawBufferPointer(space)) else {
            verified.removeAll()
            return false
        }
        if let changeTime { verified.insert(block, changeTime: changeTime) }
        return true
    }

    /// The CARv1 inside the file.
    package var payloadRange: Range<Int> {
        Int(header.dataOffset)..<Int(header.dataOffset + header.dataByteCount)
    }
}

/// A block's bytes within an open shard file.
package struct BlockLocation: Sendable {
    let file: ShardFile
    /// The block's CID as the section has it; the one looked up may differ in version and codec.
    package let cid: CID
    let offset: Int
    package let byteCount: Int
    /// Set if the bytes at `offset` are the block's envelope.
    var envelopeByteCount: Int?

    package var shard: CID { file.copy.shard }

    /// Reads the block.
    ///
    /// - Parameters:
    ///   - cid: The one it was looked up by.
    ///   - space: Exactly `byteCount` bytes.
    /// - Returns: Whether the bytes match the CID.
    package func read(_ cid: CID, into space: UnsafeMutableRawBufferPointer) throws -> Bool {
        guard let envelopeByteCount else {
            return try file.read(
                VerifiedBlocks.Block(cid: cid, offset: offset, byteCount: byteCount), into: space)
        }
        return try file.file.readBytes(offset..<offset + envelopeByteCount).withUnsafeBytes {
            envelope in try BlockCodec.with { try $0.decode(envelope, into: space) }
        } && BlockVerifier().verify(cid, UnsafeRawBufferPointer(space))
    }
}

extension FileDescriptor {
    /// Reads a short range; an early end of the file is an error.
    fileprivate func readBytes(_ range: Range<Int>) throws(IOError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: range.count)
        var failure: IOError?
        bytes.withUnsafeMutableBytes { space in
            do throws(IOError) {
                try readAll(into: space, at: range.lowerBound)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return bytes
    }
}
