import Glibc
import PosixIO

/// Appends to a file and leaves holes in place of pages of zeros.
struct SparseWriter {
    private static let pageByteCount = 4096

    private let file: FileDescriptor
    private var byteCount: Int
    private var makesHoles = true

    /// - Parameter byteCount: The current length of the file.
    init(_ file: FileDescriptor, byteCount: Int) {
        self.file = file
        self.byteCount = byteCount
    }

    mutating func append(_ bytes: UnsafeRawBufferPointer) throws(IOError) {
        var rest = bytes
        while !rest.isEmpty {
            let (count, isZero) = firstRun(of: rest)
            if !isZero || !extend(by: count) {
                try file.writeAll(UnsafeRawBufferPointer(rebasing: rest[..<count]), at: byteCount)
            }
            byteCount += count
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        }
    }

    /// The leading pages of the file, whole or partial, that are all zero or all not.
    private func firstRun(of bytes: UnsafeRawBufferPointer) -> (count: Int, isZero: Bool) {
        var end = min(bytes.count, Self.pageByteCount - byteCount % Self.pageByteCount)
        let isZero = Self.isZero(bytes, 0..<end)
        while end < bytes.count {
            let page = end..<min(bytes.count, end + Self.pageByteCount)
            guard Self.isZero(bytes, page) == isZero else { break }
            end = page.upperBound
        }
        return (end, isZero)
    }

    private mutating func extend(by count: Int) -> Bool {
        guard makesHoles else { return false }
        do {
            try file.truncate(to: byteCount + count)
        } catch {
            // Mounts of object stores accept only sequential writes. The write reports other causes.
            makesHoles = false
        }
        return makesHoles
    }

    private static func isZero(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> Bool {
        let start = bytes.baseAddress! + range.lowerBound
        return bytes[range.lowerBound] == 0 && memcmp(start, start + 1, range.count - 1) == 0
    }
}
