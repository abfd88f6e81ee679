import CSHA256

/// SHA-256 of several messages, two at a time on processors with SHA-NI.
package enum BatchSHA256 {
    /// A message that is the concatenation of three buffers, such as a framed chunk.
    package typealias Parts = (
        prefix: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer,
        suffix: UnsafeRawBufferPointer
    )

    package static func digests(of messages: [UnsafeRawBufferPointer]) -> [[UInt8]] {
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        return digests(ofParts: messages.map { (empty, $0, empty) })
    }

    package static func digests(ofParts messages: [Parts]) -> [[UInt8]] {
        digests(ofParts: messages, using: ingestd_sha256_batch)
    }

    static func digests(
        ofParts messages: [Parts],
        using kernel: (UnsafePointer<ingestd_sha256_message>?, Int, UnsafeMutableRawPointer?) ->
            Void
    ) -> [[UInt8]] {
        let inputs = messages.map {
            ingestd_sha256_message(parts: (part($0.prefix), part($0.payload), part($0.suffix)))
        }
        return withUnsafeTemporaryAllocation(byteCount: 32 * inputs.count, alignment: 8) { output in
            kernel(inputs, inputs.count, output.baseAddress)
            return stride(from: 0, to: 32 * inputs.count, by: 32).map {
                Array(output[$0..<$0 + 32])
            }
        }
    }

    private static func part(_ bytes: UnsafeRawBufferPointer) -> ingestd_sha256_part {
        ingestd_sha256_part(start: bytes.baseAddress, count: bytes.count)
    }
}
