import FileImport
import Importer
import Multiformats
import PosixIO
import Spill

/// The sections of a CAR, in a scratch file.
///
/// File content is recorded by its position in the source, so a large change needs no large spool.
final class ArchiveRecipe {
    /// A source file as it was when it was hashed.
    struct File {
        let path: ImportPath
        let byteCount: Int
        let mtime: UnixFSTime
        /// The bytes of its `FileStamp`; empty if it had none.
        let stamp: [UInt8]
    }

    /// A CAR section: `head`, a range of the current file, and `tail`.
    struct Section {
        var head: [UInt8]
        var content = 0..<0
        var tail: [UInt8] = []

        var byteCount: Int { head.count + content.count + tail.count }
    }

    enum Step {
        case file(File)
        case section(Section)
    }

    private let storage: any ScratchFile
    /// The total length of the sections.
    private(set) var byteCount: UInt64 = 0

    init(scratch: any ScratchSpace) throws { storage = try scratch.makeFile() }

    func append(_ step: Step) throws {
        var bytes: [UInt8] = []
        switch step {
        case .file(let file):
            bytes.append(0)
            bytes.appendRun(file.path.joined)
            bytes.appendNumber(UInt64(file.byteCount))
            bytes.appendNumber(UInt64(bitPattern: file.mtime.seconds))
            bytes.appendNumber(UInt64(file.mtime.nanoseconds))
            bytes.appendRun(file.stamp)
        case .section(let section):
            bytes.append(1)
            bytes.appendRun(section.head)
            bytes.appendNumber(UInt64(section.content.lowerBound))
            bytes.appendNumber(UInt64(section.content.count))
            bytes.appendRun(section.tail)
            byteCount += UInt64(section.byteCount)
        }
        _ = try withUnsafeBytes(of: UInt32(bytes.count)) { try storage.append($0) }
        _ = try bytes.withUnsafeBytes { try storage.append($0) }
    }

    /// Reads the step at `offset` and advances `offset`; `nil` at the end.
    func step(at offset: inout UInt64) throws -> Step? {
        guard offset < storage.byteCount else { return nil }
        var length: UInt32 = 0
        try withUnsafeMutableBytes(of: &length) { try storage.read(at: offset, into: $0) }
        var bytes = [UInt8](repeating: 0, count: Int(length))
        try bytes.withUnsafeMutableBytes { try storage.read(at: offset + 4, into: $0) }
        offset += 4 + UInt64(length)
        return try bytes.withUnsafeBytes(Self.decode)
    }

    private static func decode(_ bytes: UnsafeRawBufferPointer) throws -> Step {
        var cursor = ByteCursor(bytes)
        if try cursor.byte() == 0 {
            let (path, byteCount) = (try ImportPath.cleaning(cursor.run()), try cursor.count())
            let mtime = try UnixFSTime(
                seconds: Int64(bitPattern: cursor.number()), nanoseconds: UInt32(cursor.number()))
            return .file(
                File(path: path, byteCount: byteCount, mtime: mtime, stamp: try cursor.run()))
        }
        let (head, start, count) = (try cursor.run(), try cursor.count(), try cursor.count())
        return .section(Section(head: head, content: start..<start + count, tail: try cursor.run()))
    }
}

extension ArchiveRecipe.File {
    init(_ path: ImportPath, _ status: FileStatus) {
        self.init(
            path: path, byteCount: status.byteCount,
            mtime: UnixFSTime(
                seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds),
            stamp: FileStamp(status)?.bytes ?? [])
    }
}
