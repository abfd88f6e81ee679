import PeerRuntime
import Pinset
import ShardReading

extension Error {
    /// Whether stored data cannot be read.
    package var isDamage: Bool {
        if case .shardNotReusable = (self as? CommandRefused)?.refusal { return true }
        return self is BlockReadError || self is BlockUnavailable || self is BlockDamaged
    }
}
