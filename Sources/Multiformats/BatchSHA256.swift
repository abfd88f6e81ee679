import CSHA256

/// SHA-256 of several messages, 16 at a time with AVX-512 and two at a time with SHA-NI.
package enum BatchSHA256 {
    /// A message that is the concatenation of three buffers, such as a framed chunk.
    package typealias Parts = (
        prefix: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer,
        suffix: UnsafeRawBufferPointer
    )

    package static var defaultFeatures: UInt32 { ingestd_sha256_default_features() }

    /// The number of messages that a batch needs for full speed: 16 with AVX-512, otherwise 2.
    package static let laneCount = max(2, ingestd_sha256_lanes_used(defaultFeatures, 16))

    package static let usualBatchByteCount = 2 << 20

    /// How many bytes to hash together: 4 MiB if that fills more lanes, otherwise 2 MiB.
    ///
    /// Blocks above 512 KiB would need more memory than a stream has, so they use two lanes.
    package static func batchByteCount(blockByteCount: Int, laneCount: Int = laneCount) -> Int {
        let needsMore =
            blockByteCount <= 512 << 10 && laneCount * blockByteCount > usualBatchByteCount
        return needsMore ? 2 * usualBatchByteCount : usualBatchByteCount
    }

    package static func digests(of messages: [UnsafeRawBufferPointer]) -> [[UInt8]] {
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        return digests(ofParts: messages.map { (empty, $0, empty) })
    }

    /// - Parameter features: The processor features to use; all must be available.
    package static func digests(
        ofParts messages: [Parts], features: UInt32 = defaultFeatures
    ) -> [[UInt8]] {
        let inputs = messages.map(message(of:))
        return withUnsafeTemporaryAllocation(byteCount: 32 * inputs.count, alignment: 8) { output in
            ingestd_sha256_batch(features, inputs, inputs.count, output.baseAddress)
            return stride(from: 0, to: 32 * inputs.count, by: 32).map {
                Array(output[$0..<$0 + 32])
            }
        }
    }

    package static func message(of parts: Parts) -> ingestd_sha256_message {
        ingestd_sha256_message(parts: (part(parts.prefix), part(parts.payload), part(parts.suffix)))
    }

    private static func part(_ bytes: UnsafeRawBufferPointer) -> ingestd_sha256_part {
        ingestd_sha256_part(start: bytes.baseAddress, count: bytes.count)
    }
}
