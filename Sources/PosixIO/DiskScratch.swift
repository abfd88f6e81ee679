import CShims
import Glibc
import Spill
import Synchronization

/// Scratch files on disk, without names: nothing is left of them, however the process ends.
package final class DiskScratch: ScratchSpace {
    private let directory: String
    private let descriptors: Quota
    private let isDirectoryChecked = Atomic(false)

    /// - Parameters:
    ///   - directory: Exists, on a file system with room.
    ///   - fileLimit: With so many files open, `makeFile` fails with `EMFILE`.
    package init(directory: String, fileLimit: Int = .max) {
        self.directory = directory
        descriptors = Quota(fileLimit)
    }

    package func makeFile() throws -> any ScratchFile {
        guard descriptors.acquire() else { throw IOError("create", directory, .system(EMFILE)) }
        let file = DiskScratchFile(in: directory, countedIn: descriptors)
        // An unusable directory is reported before the work that would outgrow the memory.
        if !isDirectoryChecked.load(ordering: .relaxed) {
            _ = try file.opened()
            isDirectoryChecked.store(true, ordering: .relaxed)
        }
        return file
    }
}

/// Collects small appends; what is not yet written is read from memory.
///
/// Most stay small, and never get a file.
final class DiskScratchFile: ScratchFile {
    private let directory: String
    private var file: FileDescriptor?
    private let descriptors: Quota
    private var writtenByteCount = 0
    /// Bytes behind those written; allocated by the first append.
    private var buffer: UnsafeMutableRawBufferPointer?
    private var bufferedByteCount = 0
    /// `nil` if the file system cannot free a part of a file.
    private var discardedByteCount: Int? = 0

    private static let discardStepByteCount = 256 << 10
    private static let bufferByteCount = DiskSeam.limit(64 << 10, "SCRATCH")
    /// Up to this size, the finished content stays in memory.
    private static let keptByteCount = bufferByteCount / 8

    init(in directory: String, countedIn descriptors: Quota) {
        self.directory = directory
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
            try opened().writeAll(bytes, at: writtenByteCount)
            writtenByteCount += bytes.count
        } else {
            let buffer = resizedBuffer(to: Self.bufferByteCount)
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
        try file?.readAll(
            into: UnsafeMutableRawBufferPointer(rebasing: bytes[..<fromFile]), at: Int(offset))
        guard fromFile < bytes.count, let buffer else { return }
        let start = Int(offset) + fromFile - writtenByteCount
        (bytes.baseAddress! + fromFile)
            .copyMemory(from: buffer.baseAddress! + start, byteCount: bytes.count - fromFile)
    }

    func endAppending() throws {
        if file == nil, bufferedByteCount > 0, bufferedByteCount <= Self.keptByteCount {
            _ = resizedBuffer(to: bufferedByteCount)
            return
        }
        try flush()
        buffer?.deallocate()
        buffer = nil
    }

    func discard(before offset: UInt64) {
        let step = Self.discardStepByteCount
        let end = min(Int(offset), writtenByteCount) / step * step
        guard let file, let start = discardedByteCount, start < end else { return }
        // After a failure, the space is freed when the file is closed.
        discardedByteCount = cshims_punch_hole(file.number, start, end - start) == 0 ? end : nil
    }

    fileprivate func opened() throws -> FileDescriptor {
        let opened = try file ?? FileDescriptor.unnamed(in: directory)
        file = opened
        return opened
    }

    private func resizedBuffer(to byteCount: Int) -> UnsafeMutableRawBufferPointer {
        if let buffer, buffer.count == byteCount { return buffer }
        let resized = UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: 16)
        if let buffer {
            resized.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer[..<bufferedByteCount]))
            buffer.deallocate()
        }
        buffer = resized
        return resized
    }

    private func flush() throws {
        guard bufferedByteCount > 0, let buffer else { return }
        try opened().writeAll(
            UnsafeRawBufferPointer(rebasing: buffer[..<bufferedByteCount]), at: writtenByteCount)
        writtenByteCount += bufferedByteCount
        bufferedByteCount = 0
    }
}
