import Multiformats
import Spill

/// A complete index in a scratch file.
///
/// `@unchecked Sendable`: one task appends. After `finish` the file is only read.
package final class IndexSpool: PositionedReader, @unchecked Sendable {
    private let file: any ScratchFile
    /// Has the bytes behind the end of `file`.
    private var tail: (any PositionedReader)?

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

    package func finish(root: CID, followedBy nodes: ExternalNodes? = nil) throws -> IndexReader {
        try file.endAppending()
        tail = nodes?.source
        let byteCount = Int(file.byteCount) + (nodes?.byteCount ?? 0)
        return try IndexReader(self, byteCount: byteCount, root: root)
    }

    package func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        let end = file.byteCount
        guard let tail, offset + UInt64(bytes.count) > end else {
            return try file.read(at: offset, into: bytes)
        }
        let split = Int(end - min(offset, end))
        if split > 0 { try file.read(at: offset, into: .init(rebasing: bytes[..<split])) }
        try tail.read(at: max(offset, end) - end, into: .init(rebasing: bytes[split...]))
    }
}
