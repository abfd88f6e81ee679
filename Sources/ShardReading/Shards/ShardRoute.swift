import ErasureCoding
import NIOCore
import ShardPlanner

/// The files that a read of a shard uses, and how their bytes map to those of the shard.
enum ShardRoute: Equatable, Sendable {
    case replica(StoredFile)
    /// At most k fragments, by number.
    case fragments(FragmentLayout, [Int: StoredFile])

    var files: [StoredFile] {
        switch self {
        case .replica(let file): [file]
        case .fragments(_, let files): files.sorted { $0.key < $1.key }.map(\.value)
        }
    }

    /// What to read for a range of the shard file, or `nil` if there are too few fragments.
    func parts(of range: Range<Int>) -> [FileRange]? {
        switch self {
        case .replica(let file):
            return [FileRange(file: file, range: range)]
        case .fragments(let layout, let fragments):
            var parts: [FileRange] = []
            for piece in layout.pieces(of: range) {
                if let file = fragments[piece.fragment] {
                    parts.append(FileRange(file: file, range: piece.fileRange))
                } else if fragments.count == layout.dataCount {
                    parts += files.map { FileRange(file: $0, range: piece.fileRange) }
                } else {
                    return nil
                }
            }
            return parts
        }
    }

    /// Joins the bytes of `parts(of: range)`, decoding the cells of missing fragments.
    func assemble(_ range: Range<Int>, from parts: [ByteBuffer]) throws -> ByteBuffer {
        guard case .fragments(let layout, let fragments) = self, parts.count != 1 else {
            return parts[0]
        }
        var output = ByteBufferAllocator().buffer(capacity: range.count)
        var rest = parts[...]
        for piece in layout.pieces(of: range) {
            guard fragments[piece.fragment] == nil else {
                output.writeImmutableBuffer(rest.removeFirst())
                continue
            }
            let codec = try ErasureCodec(
                dataCount: layout.dataCount, parityCount: layout.parityCount)
            let matrix = try codec.decoder(
                sources: fragments.keys.sorted(), targets: [piece.fragment])
            let count = piece.fileRange.count
            output.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { space in
                Array(rest.prefix(layout.dataCount)).withReadableBytes {
                    matrix.apply(
                        to: $0, into: [UnsafeMutableRawBufferPointer(rebasing: space[..<count])])
                }
                return count
            }
            rest.removeFirst(layout.dataCount)
        }
        return output
    }
}

extension [ByteBuffer] {
    /// Calls `body` with the readable bytes of all buffers.
    func withReadableBytes<Value>(
        _ body: ([UnsafeRawBufferPointer]) throws -> Value
    ) rethrows -> Value {
        // These pointers stay valid for as long as their storage is retained.
        let pinned = map { $0.withUnsafeReadableBytesWithStorageManagement { ($0, $1.retain()) } }
        defer { for (_, storage) in pinned { storage.release() } }
        return try body(pinned.map(\.0))
    }
}
