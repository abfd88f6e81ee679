import Multiformats
import Synchronization

/// Times range requests in order to recognise slow peers.
final class PeerLatencies: Sendable {
    private struct Request {
        let peer: PeerID
        let byteCount: Int
        /// When a healthy holder has transferred it, and the requests before it.
        let transferEnd: ContinuousClock.Instant
    }

    private struct State {
        var average = Duration.milliseconds(50)
        var nextRequest = 0
        var pending: [Int: Request] = [:]
        var slowUntil: [PeerID: ContinuousClock.Instant] = [:]

        var hedgeDelay: Duration { min(max(average * 4, .milliseconds(200)), .seconds(5)) }
    }

    /// How long a peer is avoided after a request to it failed or lost against its hedge.
    private static let penalty = Duration.seconds(3)

    /// A busy holder is not slow while it delivers at this rate.
    private static let bytesPerSecond = 12e6

    /// Shared by all reads.
    private let state = Mutex(State())

    /// The age at which a short request to an idle holder is overdue.
    var hedgeDelay: Duration { state.withLock { $0.hedgeDelay } }

    func slowPeers(at now: ContinuousClock.Instant = .now) -> Set<PeerID> {
        state.withLock { state in
            let cutoff = now - state.hedgeDelay
            state.slowUntil = state.slowUntil.filter { $0.value > now }
            let overdue = state.pending.values.filter { $0.transferEnd <= cutoff }.map(\.peer)
            return Set(overdue).union(state.slowUntil.keys)
        }
    }

    func measure<Value>(_ peer: PeerID, byteCount: Int, _ request: () async throws -> Value)
        async throws -> Value
    {
        let start = ContinuousClock.now
        let (number, transferEnd) = state.withLock { state in
            let earlier = state.pending.values.filter { $0.peer == peer }
            let queuedByteCount = earlier.reduce(byteCount) { $0 + $1.byteCount }
            let end = start + .seconds(Double(queuedByteCount) / Self.bytesPerSecond)
            state.nextRequest += 1
            state.pending[state.nextRequest] = Request(
                peer: peer, byteCount: byteCount, transferEnd: end)
            return (state.nextRequest, end)
        }
        defer { state.withLock { $0.pending[number] = nil } }
        do {
            let value = try await request()
            state.withLock { $0.average += (start.duration(to: .now) - $0.average) / 8 }
            return value
        } catch {
            if !Task.isCancelled || transferEnd.duration(to: .now) >= hedgeDelay {
                state.withLock { $0.slowUntil[peer] = ContinuousClock.now + Self.penalty }
            }
            throw error
        }
    }
}
