import Multiformats
import Spill

/// A complete index in a scratch file.
///
/// `@unchecked Sendable`: one task appends. After `finish` the file is only read.
package final class IndexSpool: PositionedReader, @unchecked Sendable {
    private let file: any ScratchFile

    package init(scratch: any ScratchSpace) throws {
        file = try scratch.makeFile()
    }

    package func append(_ bytes: UnsafeRawBufferPointer) throws {
        _ = try file.append(bytes)
    }

    /// Leaves `other` unreadable.
    func move(contentsOf other: any ScratchFile) throws {
        let space = UnsafeMutableRawBufferPointer.allocate(byteCount: 256 << 10, alignment: 16)
        defer { space.deallocate() }
        let byteCount = Int(other.byteCount)
        for start in stride(from: 0, to: byteCount, by: space.count) {
            let piece = UnsafeMutableRawBufferPointer(rebasing: space.prefix(byteCount - start))
            try other.read(at: UInt64(start), into: piece)
            try append(UnsafeRawBufferPointer(piece))
            other.discard(before: UInt64(start + piece.count))
        }
    }

    package func finish(root: CID) throws -> IndexReader {
        try file.endAppending()
        return try IndexReader(self, byteCount: Int(file.byteCount), root: root)
    }

    package func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        try file.read(at: offset, into: bytes)
    }
}
