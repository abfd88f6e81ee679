import Multiformats
import Synchronization

/// Sends no request while a gateway's `Retry-After` is in effect. All jobs share one instance.
final class ThrottledGateway: Gateway {
    private struct Throttled: Error, CustomStringConvertible {
        let status: Int
        let until: ContinuousClock.Instant
        let delay: Duration

        var description: String { "HTTP \(status); pausing requests for \(delay)" }
    }

    /// The pause after a 429 without `Retry-After`.
    private static let defaultDelay = Duration.seconds(1)
    /// One wrong header must not disable a source until the next restart.
    private static let delayLimit = Duration.seconds(300)

    private let gateway: any Gateway
    private let now: @Sendable () -> ContinuousClock.Instant
    /// A lock, because the tasks of all jobs use it.
    private let pause = Mutex<Throttled?>(nil)

    init(_ gateway: any Gateway, now: @escaping @Sendable () -> ContinuousClock.Instant = { .now })
    {
        self.gateway = gateway
        self.now = now
    }

    var name: String { gateway.name }

    func get(_ cid: CID, asArchive: Bool) async throws -> GatewayResponse {
        if let current = pause.withLock({ $0 }), now() < current.until { throw current }
        let response = try await gateway.get(cid, asArchive: asArchive)
        guard response.status == 429 || response.status == 503 && response.retryAfter != nil else {
            return response
        }
        let delay = min(response.retryAfter ?? Self.defaultDelay, Self.delayLimit)
        let new = Throttled(status: response.status, until: now() + delay, delay: delay)
        pause.withLock { current in
            if current.map({ $0.until < new.until }) ?? true { current = new }
        }
        throw new
    }
}
