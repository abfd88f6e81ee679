import NIOCore
import PosixIO
import ShardStorage
import SharedBuffers

/// Computes some fragments of a shard from others, byte by byte over GF(256).
package struct CodingMatrix: Sendable {
    /// The tiles of twelve cells fit into a processor's second-level cache.
    private static let tileByteCount = 32 << 10

    private let arithmetic: FieldArithmetic
    private let sourceCount: Int
    private let targetCount: Int
    private let tables: [UInt8]

    /// - Parameter coefficients: One row of `sourceCount` factors for each target.
    init(coefficients: [UInt8], sourceCount: Int, arithmetic: FieldArithmetic) {
        let targetCount = coefficients.count / sourceCount
        var tables = [UInt8](repeating: 0, count: 32 * coefficients.count)
        arithmetic.expandTables(Int32(sourceCount), Int32(targetCount), coefficients, &tables)
        self.arithmetic = arithmetic
        self.sourceCount = sourceCount
        self.targetCount = targetCount
        self.tables = tables
    }

    /// Fills `targets` from the bytes at the same offsets of the source fragments.
    ///
    /// - Precondition: All buffers have the same length, below 2 GiB.
    package func apply(
        to sources: [UnsafeRawBufferPointer], into targets: [UnsafeMutableRawBufferPointer]
    ) {
        precondition(
            sources.count == sourceCount && targets.count == targetCount, "wrong number of buffers")
        let count = sources[0].count
        precondition(
            sources.allSatisfy { $0.count == count } && targets.allSatisfy { $0.count == count },
            "buffers differ in length")
        guard count > 0, targetCount > 0 else { return }
        let inputs = sources.map { $0.baseAddress }
        let outputs = targets.map { $0.baseAddress }
        arithmetic.encode(
            Int32(count), Int32(sourceCount), Int32(targetCount), tables, inputs, outputs)
    }

    /// Computes the targets in pooled memory. The sources must not be empty.
    ///
    /// - Parameter observe: Receives consecutive tiles of all sources, followed by those of all targets.
    func cells(
        from sources: [UnsafeRawBufferPointer],
        observe: ([UnsafeRawBufferPointer]) -> Void = { _ in }
    ) -> [ByteBuffer] {
        let width = sources[0].count
        let targets = (0..<targetCount).map { _ in AlignedBuffer.pooled(byteCount: width) }
        for start in stride(from: 0, to: width, by: Self.tileByteCount) {
            let tile = start..<min(width, start + Self.tileByteCount)
            let inputs = sources.map { UnsafeRawBufferPointer(rebasing: $0[tile]) }
            let outputs = targets.map { UnsafeMutableRawBufferPointer(rebasing: $0.bytes[tile]) }
            apply(to: inputs, into: outputs)
            observe(inputs + outputs.map { UnsafeRawBufferPointer($0) })
        }
        return targets.map { ByteBuffer(sharing: $0, byteCount: $0.byteCount) }
    }
}
