import Glibc
import PosixIO

/// Writes the ranges of a file, and leaves holes in place of pages of zeros.
struct SparseWriter: Sendable {
    private static let pageByteCount = 4096

    private let file: FileDescriptor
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
        for piece in pieces {
            try piece.bytes.withUnsafeBytes { try write($0, at: piece.offset) }
        }
    }

    private mutating func write(_ bytes: UnsafeRawBufferPointer, at start: Int) throws {
        var done = 0
        while done < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[done...])
            let offset = start + done
            let (count, isZero) = Self.firstRun(of: rest, at: offset)
            if try !isZero || !readsAsZeros(count, at: offset) {
                try file.writeAll(UnsafeRawBufferPointer(rebasing: rest[..<count]), at: offset)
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
