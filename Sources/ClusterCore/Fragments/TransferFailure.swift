import AsyncSupport
import Multiformats
import PeerRuntime
import ShardReading

/// Why a file could not be read, rebuilt or sent, and whether a retry can help.
package struct TransferFailure: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String
    let target: PeerID?
    let isTransient: Bool
    /// The files that are known to be corrupt lack the same data, so a retry would fail too.
    var isHopeless = false

    /// - Parameters:
    ///   - target: The receiving peer, if it was at fault rather than the data sent to it.
    ///   - isTransient: The other peer may only be restarting.
    package init(_ description: String, target: PeerID? = nil, isTransient: Bool = false) {
        self.description = description
        self.target = target
        self.isTransient = isTransient
    }
}

extension TransferFailure {
    init(cause: any Error, sendingTo peer: PeerID? = nil) {
        let remote = cause as? PeerError
        self =
            cause as? Self
            ?? Self(
                "\(cause)", target: remote?.isOfPeer == true ? peer : nil,
                isTransient: remote?.isPassing == true)
        if cause is BlockDamaged { isHopeless = true }
    }

    static func retryingWhileTransient<Value>(
        for duration: Duration, _ body: () async throws -> Value
    ) async throws -> Value {
        let deadline = ContinuousClock.now + duration
        return try await Backoff().retry(body) {
            ($0 as? Self)?.isTransient == true && ContinuousClock.now < deadline
        }
    }
}
