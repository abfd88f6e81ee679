import ErasureCoding
import NIOCore
import PosixIO
import ShardPlanner
import ShardStorage
import SharedBuffers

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

    /// Returns the bytes of each range.
    func assemble(_ inputs: [Input]) throws -> [ByteBuffer] {
        var rest = inputs.filter(\.needsJoining)[...]
        let limit = Self.bufferByteCount(for: rest)
        var joined: [ByteBuffer] = []
        while !rest.isEmpty {
            var total = 0
            let fitting = rest.prefix {
                total += $0.byteCount
                return total <= limit
            }
            let count = max(1, fitting.count)
            joined += try joinInOneBuffer(rest.prefix(count))
            rest.removeFirst(count)
        }
        var remaining = joined[...]
        return inputs.map { $0.needsJoining ? remaining.removeFirst() : $0.parts[0] }
    }

    /// The size class of one peer's response, so that responses and results reuse the same memory.
    private static func bufferByteCount(for inputs: ArraySlice<Input>) -> Int {
        guard case .fragments(let layout, _)? = inputs.first?.route else { return 0 }
        return MappingPool.capacity(for: inputs.reduce(0) { $0 + $1.byteCount } / layout.dataCount)
    }

    private func joinInOneBuffer(_ inputs: ArraySlice<Input>) throws -> [ByteBuffer] {
        let byteCount = inputs.reduce(0) { $0 + $1.byteCount }
        guard byteCount > 0 else { return inputs.map { _ in ByteBuffer() } }
        var joined = try ByteBuffer(pooledByteCount: byteCount) { space in
            var rest = space[...]
            for input in inputs {
                try join(input, into: .init(rebasing: rest.prefix(input.byteCount)))
                rest = rest.dropFirst(input.byteCount)
            }
        }
        return inputs.map { joined.readSlice(length: $0.byteCount)! }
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
