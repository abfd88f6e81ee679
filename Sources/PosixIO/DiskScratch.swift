import CShims
import Glibc
import Spill

/// Scratch files on disk, without names: nothing is left of them, however the process ends.
package final class DiskScratch: ScratchSpace {
    private let directory: String
    private let descriptors: Quota

    /// - Parameters:
    ///   - directory: Exists, on a file system with room.
    ///   - fileLimit: With so many files open, `makeFile` fails with `EMFILE`.
    package init(directory: String, fileLimit: Int = .max) {
        self.directory = directory
        descriptors = Quota(fileLimit)
    }

    package func makeFile() throws -> any ScratchFile {
        let file = try FileDescriptor.unnamed(in: directory)
        guard descriptors.acquire() else { throw IOError("create", file.path, .system(EMFILE)) }
        return DiskScratchFile(file, countedIn: descriptors)
    }
}

/// Collects small appends; what is not yet written is read from memory.
final class DiskScratchFile: ScratchFile {
    private let file: FileDescriptor
    private let descriptors: Quota
    private var writtenByteCount = 0
    /// Bytes behind those written; allocated by the first append.
    private var buffer: UnsafeMutableRawBufferPointer?
    private var bufferedByteCount = 0
    /// `nil` if the file system cannot free a part of a file.
    private var discardedByteCount: Int? = 0

    private static let discardStepByteCount = 256 << 10
    private static let bufferByteCount = DiskSeam.limit(64 << 10, "SCRATCH")

    init(_ file: FileDescriptor, countedIn descriptors: Quota) {
        self.file = file
        self.descriptors = descriptors
    }

    deinit {
        buffer?.deallocate()
        descriptors.release()
    }

    var byteCount: UInt64 { UInt64(writtenByteCount + bufferedByteCount) }

    func append(_ bytes: UnsafeRawBufferPointer) throws -> UInt64 {
        let offset = byteCount
        guard !bytes.isEmpty else { return offset }
        if bufferedByteCount + bytes.count > Self.bufferByteCount { try flush() }
        if bytes.count >= Self.bufferByteCount {
            try file.writeAll(bytes, at: writtenByteCount)
            writtenByteCount += bytes.count
        } else {
            let buffer = buffer ?? .allocate(byteCount: Self.bufferByteCount, alignment: 16)
            self.buffer = buffer
            (buffer.baseAddress! + bufferedByteCount)
                .copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
            bufferedByteCount += bytes.count
        }
        return offset
    }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        let (end, overflow) = offset.addingReportingOverflow(UInt64(bytes.count))
        guard !overflow, end <= byteCount else {
            throw SpillError.readPastEnd(
                offset: offset, byteCount: bytes.count, fileByteCount: byteCount)
        }
        let fromFile = min(bytes.count, max(0, writtenByteCount - Int(offset)))
        try file.readAll(
            into: UnsafeMutableRawBufferPointer(rebasing: bytes[..<fromFile]), at: Int(offset))
        guard fromFile < bytes.count, let buffer else { return }
        let start = Int(offset) + fromFile - writtenByteCount
        (bytes.baseAddress! + fromFile)
            .copyMemory(from: buffer.baseAddress! + start, byteCount: bytes.count - fromFile)
    }

    func endAppending() throws {
        try flush()
        buffer?.deallocate()
        buffer = nil
    }

    func discard(before offset: UInt64) {
        let step = Self.discardStepByteCount
        let end = min(Int(offset), writtenByteCount) / step * step
        guard let start = discardedByteCount, start < end else { return }
        // After a failure, the space is freed when the file is closed.
        discardedByteCount = cshims_punch_hole(file.number, start, end - start) == 0 ? end : nil
    }

    private func flush() throws {
        guard bufferedByteCount > 0, let buffer else { return }
        try file.writeAll(
            UnsafeRawBufferPointer(rebasing: buffer[..<bufferedByteCount]), at: writtenByteCount)
        writtenByteCount += bufferedByteCount
        bufferedByteCount = 0
    }
}
