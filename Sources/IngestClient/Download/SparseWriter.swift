import CFileSystems
import Glibc
import PosixIO

/// Writes the ranges of a file, and leaves holes in place of pages of zeros.
struct SparseWriter: Sendable {
    private static let pageByteCount = 4096
    /// Filling the page cache costs more CPU than verifying, so long runs of a large file bypass it.
    private static let directFileByteCount = 16 << 20
    private static let directRunByteCount = 1 << 20

    private let file: FileDescriptor
    private var direct: FileDescriptor?
    private let byteCount: Int
    /// Whether the file may have content where zeros belong.
    private let isContinued: Bool
    /// Whether the file has its final length; `nil` until that has been tried.
    private var isExtended: Bool?

    /// - Parameter byteCount: The final length of the file.
    init(_ file: FileDescriptor, byteCount: Int, isContinued: Bool = false) throws(IOError) {
        self.file = file
        self.byteCount = byteCount
        self.isContinued = isContinued
        if byteCount >= Self.directFileByteCount, !isContinued,
            cfs_suits_direct_writes(file.number) != 0
        {
            // Without direct I/O the writes only cost more.
            direct = try? file.reopen(isDirect: true, forWriting: true)
        }
        guard isContinued else { return }
        try file.truncate(to: byteCount)
        isExtended = true
    }

    /// Gives the file its final length.
    ///
    /// - Returns: `false` if the file must be written in order.
    mutating func extend() -> Bool {
        if let isExtended { return isExtended }
        // Mounts of object stores accept only sequential writes. The write reports other causes.
        isExtended = (try? file.truncate(to: byteCount)) != nil
        return isExtended == true
    }

    mutating func write(_ pieces: [FilePiece]) throws {
        if direct != nil, let joined = Self.joinForDirectWrite(pieces) {
            defer { withExtendedLifetime(joined) {} }
            return try write(.init(joined.bytes), at: pieces[0].offset, direct: direct)
        }
        for piece in pieces {
            try piece.bytes.withUnsafeBytes { try write($0, at: piece.offset) }
        }
    }

    /// - Returns: `nil` unless the pieces are one long run of whole pages.
    private static func joinForDirectWrite(_ pieces: [FilePiece]) -> AlignedBuffer? {
        guard let start = pieces.first?.offset, let end = pieces.last?.end,
            end - start >= directRunByteCount, start.isMultiple(of: pageByteCount),
            end.isMultiple(of: pageByteCount),
            zip(pieces, pieces.dropFirst()).allSatisfy({ $0.end == $1.offset })
        else { return nil }
        let joined = AlignedBuffer.pooled(byteCount: end - start)
        for piece in pieces {
            let space = joined.bytes[piece.offset - start..<piece.end - start]
            piece.bytes.withUnsafeBytes(UnsafeMutableRawBufferPointer(rebasing: space).copyMemory)
        }
        return joined
    }

    private mutating func write(
        _ bytes: UnsafeRawBufferPointer, at start: Int, direct: FileDescriptor? = nil
    ) throws {
        var done = 0
        while done < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[done...])
            let offset = start + done
            let (count, isZero) = Self.firstRun(of: rest, at: offset)
            if try !isZero || !readsAsZeros(count, at: offset) {
                let output = count >= Self.directRunByteCount ? direct ?? file : file
                try output.writeAll(UnsafeRawBufferPointer(rebasing: rest[..<count]), at: offset)
            }
            done += count
        }
    }

    private mutating func readsAsZeros(_ count: Int, at offset: Int) throws -> Bool {
        guard isContinued else { return extend() }
        return try file.readAll(count: count, at: offset).withUnsafeBytes {
            Self.isZero($0, 0..<count)
        }
    }

    /// The leading pages of the file, whole or partial, that are all zero or all not.
    private static func firstRun(of bytes: UnsafeRawBufferPointer, at offset: Int)
        -> (count: Int, isZero: Bool)
    {
        var end = min(bytes.count, pageByteCount - offset % pageByteCount)
        let isZero = isZero(bytes, 0..<end)
        while end < bytes.count {
            let page = end..<min(bytes.count, end + pageByteCount)
            guard Self.isZero(bytes, page) == isZero else { break }
            end = page.upperBound
        }
        return (end, isZero)
    }

    private static func isZero(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> Bool {
        let start = bytes.baseAddress! + range.lowerBound
        return bytes[range.lowerBound] == 0 && memcmp(start, start + 1, range.count - 1) == 0
    }
}
