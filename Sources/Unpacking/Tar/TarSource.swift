import Spill

/// Pulls a plain or compressed tar from a file or a stream.
package final class TarSource: ArchiveReader {
    /// Fills part of the buffer and returns the number of bytes; 0 at the end.
    package typealias Read = (UnsafeMutableRawBufferPointer) throws -> Int

    private enum Input {
        case seekable(ReadWindow, byteCount: UInt64)
        case stream(Read, OwnedBuffer)
    }

    private let tar: TarStream
    private let input: Input
    private var unread = UnsafeRawBufferPointer.empty
    /// The source offset behind `unread`.
    private var position: UInt64 = 0

    /// Skipped files of a plain tar are not read.
    package init(_ source: any PositionedReader, byteCount: UInt64, limit: ExpansionLimit) {
        tar = TarStream(limit: limit, archiveByteCount: byteCount)
        input = .seekable(ReadWindow(source, byteCount: byteCount), byteCount: byteCount)
    }

    package init(limit: ExpansionLimit, read: @escaping Read) {
        tar = TarStream(limit: limit)
        input = .stream(read, OwnedBuffer())
    }

    package func next() throws -> ArchiveEvent? {
        repeat {
            if let event = try tar.next(&unread) { return event }
            if !tar.isPaused { unread = try read() }
        } while tar.isPaused || !unread.isEmpty
        try tar.finish()
        return nil
    }

    package func skipFile() { tar.skipFile() }

    private func read() throws -> UnsafeRawBufferPointer {
        switch input {
        case .stream(let read, let buffer): return buffer.prefix(try read(buffer.bytes))
        case .seekable(let window, let byteCount):
            if tar.isPlain {
                tar.reader.seek(atMost: byteCount - position)
                position = tar.reader.offset
            }
            guard position < byteCount else { return .empty }
            let bytes = try window.bytes(at: position, atLeast: 1)
            position += UInt64(bytes.count)
            return bytes
        }
    }
}
