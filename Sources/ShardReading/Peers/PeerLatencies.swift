import Multiformats
import Synchronization

/// Times range requests in order to recognise slow peers.
final class PeerLatencies: Sendable {
    private struct State {
        var average = Duration.milliseconds(50)
        var nextRequest = 0
        var pending: [Int: (peer: PeerID, start: ContinuousClock.Instant)] = [:]
        var slowUntil: [PeerID: ContinuousClock.Instant] = [:]

        var hedgeDelay: Duration { min(max(average * 4, .milliseconds(200)), .seconds(5)) }
    }

    /// How long a peer is avoided after a request to it failed or lost against its hedge.
    private static let penalty = Duration.seconds(3)

    /// Shared by all reads.
    private let state = Mutex(State())

    /// The age at which a request is overdue.
    var hedgeDelay: Duration { state.withLock { $0.hedgeDelay } }

    var slowPeers: Set<PeerID> {
        let now = ContinuousClock.now
        return state.withLock { state in
            let cutoff = now - state.hedgeDelay
            state.slowUntil = state.slowUntil.filter { $0.value > now }
            let overdue = state.pending.values.filter { $0.start <= cutoff }.map(\.peer)
            return Set(overdue).union(state.slowUntil.keys)
        }
    }

    func measure<Value>(_ peer: PeerID, _ request: () async throws -> Value) async throws -> Value {
        let start = ContinuousClock.now
        let number = state.withLock { state in
            state.nextRequest += 1
            state.pending[state.nextRequest] = (peer, start)
            return state.nextRequest
        }
        defer { state.withLock { $0.pending[number] = nil } }
        do {
            let value = try await request()
            state.withLock { $0.average += (start.duration(to: .now) - $0.average) / 8 }
            return value
        } catch {
            if !Task.isCancelled || start.duration(to: .now) >= hedgeDelay {
                state.withLock { $0.slowUntil[peer] = ContinuousClock.now + Self.penalty }
            }
            throw error
        }
    }
}
