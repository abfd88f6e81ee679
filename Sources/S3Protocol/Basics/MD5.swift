import CSHA256

/// A running MD5. Several of them advance together at little more than the cost of one.
package final class MD5 {
    package static let laneCount = Int(INGESTD_MD5_LANES)

    private let state = ingestd_md5_new()

    package init() {}

    deinit { ingestd_md5_free(state) }

    /// Of the bytes so far.
    package var digest: [UInt8] {
        var digest = [UInt8](repeating: 0, count: 16)
        ingestd_md5_digest(state, &digest)
        return digest
    }

    package func update(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        Self.update([(self, start)], byteCount: bytes.count)
    }

    /// Appends the same number of bytes to each of up to `laneCount` distinct messages.
    package static func update(
        _ lanes: [(message: MD5, start: UnsafeRawPointer)], byteCount: Int
    ) {
        precondition(lanes.count <= laneCount, "there are more messages than lanes")
        withExtendedLifetime(lanes) {
            ingestd_md5_update(
                ingestd_sha256_default_features(), lanes.map(\.message.state),
                lanes.map { Optional($0.start) }, lanes.count, byteCount)
        }
    }
}
