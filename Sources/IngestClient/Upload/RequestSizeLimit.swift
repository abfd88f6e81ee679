import ShardPlanner
import Synchronization

/// The body size that a proxy accepts, learned from its 413 responses.
final class RequestSizeLimit: Sendable {
    /// A proxy that rejects even this size is misconfigured.
    private static let smallest: UInt64 = 4 << 10

    private struct State {
        var byteCount: UInt64?
        var isReported = false
    }

    /// A lock, because concurrent uploads share what they learn.
    private let state = Mutex(State())

    private let notify: NoticeHandler

    init(notify: @escaping NoticeHandler) { self.notify = notify }

    /// `nil` until a request has been rejected.
    var byteCount: UInt64? { state.withLock { $0.byteCount } }

    /// Lowers the limit to the largest power of two below a rejected size.
    ///
    /// - Returns: `false` when a smaller request is not worth trying.
    func lower(below rejected: UInt64) -> Bool {
        var next: UInt64 = 1 << 30
        while next >= rejected, next >= Self.smallest { next /= 2 }
        guard next >= Self.smallest else { return false }
        state.withLock { $0.byteCount = min(next, $0.byteCount ?? next) }
        return true
    }

    /// Tells the user once which size works.
    func reportAccepted(_ byteCount: UInt64) {
        let isFirst = state.withLock { state in
            defer { state.isReported = true }
            return !state.isReported
        }
        guard isFirst else { return }
        notify(
            "warning: a proxy limits request bodies; sending \(ByteCountText.text(Int(byteCount))) per "
                + "request (raise its limit for faster uploads)")
    }
}
