import Glibc
import ImportPipeline
import PosixIO

/// A file of a walk, with its status from before any of its content was read.
struct OpenedFile: Sendable {
    let file: FileDescriptor
    private(set) var status: FileStatus
    private(set) var stamp: FileStamp?
    /// The whole content of a small file that was read in advance.
    private(set) var bytes: [UInt8]?
    /// Held while the file waits for the walk.
    var permit: DescriptorPermit?

    private static let attemptLimit = 3

    /// A share that identifies files by path, such as SSHFS, reports the status of a replacement for
    /// a descriptor that still reads the old content. So a status counts only if it was also seen
    /// before the file was opened, and a file that has changed must be opened again.
    ///
    /// - Parameter seen: An earlier status of the same name.
    init(
        _ name: [UInt8], in directory: Directory, seen: FileStatus, follows: Bool,
        latency: CallLatency
    ) throws {
        func open() throws -> FileDescriptor {
            do {
                return try latency.measure { try directory.openFile(name, followingLinks: follows) }
            } catch let error as IOError where error.code == ELOOP && !follows {
                // A symlink has taken its place.
                throw FileChanged(path: error.path)
            }
        }
        var (before, opened) = (seen, try open())
        var after = try opened.loadStatus()
        for _ in 1..<Self.attemptLimit where !before.hasSameContent(as: after) {
            (before, opened) = (after, try open())
            after = try opened.loadStatus()
        }
        // It may have been replaced since its kind was looked at.
        guard after.kind == .file else { throw FileChanged(path: opened.path) }
        file = opened
        // With the earlier status, the reader of a file that keeps changing notices that.
        status = before.hasSameContent(as: after) ? after : before
        stamp = FileStamp(beforeReading: file, status)
        if status.byteCount == 0 { try checkIsEmpty() }
    }

    /// Reads a small file. If it changes meanwhile, it is read again when the walk reaches it.
    mutating func readIfSmall() throws {
        guard status.byteCount <= ImportPipeline.maximumRunByteCount else { return }
        do {
            bytes = try status.read(0..<status.byteCount, of: file)
        } catch is FileChanged {
            bytes = nil
        }
    }

    /// A file can wait for hours behind a large one. A change in that time is no conflict.
    ///
    /// - Returns: `false` if the file must be opened again.
    mutating func refreshUnlessRead() throws -> Bool {
        guard bytes == nil else { return true }
        let now = try file.loadStatus()
        guard status.hasSameContent(as: now) else { return false }
        status = now
        stamp = FileStamp(beforeReading: file, now)
        return true
    }

    private func checkIsEmpty() throws {
        let count = try withUnsafeTemporaryAllocation(byteCount: 1, alignment: 1) { byte in
            try file.readSome(into: byte, at: 0)
        }
        guard count > 0 else { return }
        try status.checkUnchanged(file)
        throw FileOfUnknownSize(path: file.path)
    }
}

extension FileStatus {
    /// - Throws: `FileChanged` unless the bytes are those of the file that this status describes.
    func read(_ range: Range<Int>, of file: FileDescriptor) throws -> [UInt8] {
        let bytes = try [UInt8](unsafeUninitializedCapacity: range.count) { buffer, count in
            let room = UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: range.count)
            count = try file.unlessGone { try file.fill(room, at: range.lowerBound) }
        }
        try checkUnchanged(file)
        guard bytes.count == range.count else { throw FileChanged(path: file.path) }
        return bytes
    }
}
