import ErasureCoding
import NIOCore
import ShardPlanner
import ShardStorage

/// Turns the bytes that were read from replicas and fragments into ranges of their shards.
struct RangeAssembler: Sendable {
    struct Input: Sendable {
        let range: Range<Int>
        let route: ShardRoute
        /// The bytes of `route.parts(of: range)`.
        let parts: [ByteBuffer]

        /// Whether the range spans cells or must be decoded.
        var needsJoining: Bool { parts.count != 1 }

        /// Less than the range if that extends beyond the shard, as in a corrupt index.
        var byteCount: Int {
            guard case .fragments(let layout, _) = route else { return range.count }
            return range.clamped(to: 0..<layout.shardByteCount).count
        }
    }

    private let matrices = DecodingMatrices()

    /// Returns the bytes of each range. Those that need joining share one pooled buffer.
    func assemble(_ inputs: [Input]) throws -> [ByteBuffer] {
        let split = inputs.filter(\.needsJoining)
        let byteCount = split.reduce(0) { $0 + $1.byteCount }
        var joined = ByteBuffer()
        if byteCount > 0 {
            joined = try ByteBuffer(pooledByteCount: byteCount) { space in
                var rest = space[...]
                for input in split {
                    try join(input, into: .init(rebasing: rest.prefix(input.byteCount)))
                    rest = rest.dropFirst(input.byteCount)
                }
            }
        }
        return inputs.map {
            $0.needsJoining ? joined.readSlice(length: $0.byteCount)! : $0.parts[0]
        }
    }

    private func join(_ input: Input, into space: UnsafeMutableRawBufferPointer) throws {
        guard case .fragments(let layout, let fragments) = input.route else {
            preconditionFailure("a range of a replica is one part")
        }
        var rest = space[...]
        try input.parts.withReadableBytes { parts in
            var parts = parts[...]
            for piece in layout.pieces(of: input.range) {
                let target = UnsafeMutableRawBufferPointer(
                    rebasing: rest.prefix(piece.fileRange.count))
                rest = rest.dropFirst(target.count)
                guard fragments[piece.fragment] == nil else {
                    target.copyMemory(from: parts.removeFirst())
                    continue
                }
                try matrices.matrix(for: piece.fragment, from: fragments.keys.sorted(), of: layout)
                    .apply(to: Array(parts.prefix(layout.dataCount)), into: [target])
                parts.removeFirst(layout.dataCount)
            }
        }
    }
}
