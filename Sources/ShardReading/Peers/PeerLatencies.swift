import Multiformats
import Synchronization

/// Times range requests in order to recognise slow peers.
///
/// A request shares the link and the processor with those that began before or with it. It is
/// therefore overdue only if none of them has completed for as long as all of them may take.
final class PeerLatencies: Sendable {
    private struct Request {
        let peer: PeerID
        /// The daemon that serves `peer`.
        let server: PeerID
        let byteCount: Int
        let start: ContinuousClock.Instant
        /// Its start, or the latest completion of a request that competed with it.
        var progress: ContinuousClock.Instant

        func competes(with other: Request) -> Bool { other.start <= start + .milliseconds(10) }
    }

    private struct State {
        var average = Duration.milliseconds(50)
        var nextRequest = 0
        var pending: [Int: Request] = [:]
        var slowUntil: [PeerID: ContinuousClock.Instant] = [:]

        var hedgeDelay: Duration { min(max(average * 4, .milliseconds(200)), .seconds(5)) }

        func isOverdue(_ request: Request, at now: ContinuousClock.Instant) -> Bool {
            let waited = now - request.progress - hedgeDelay
            guard waited >= .zero else { return false }
            // The other disks of a frozen server must not excuse this one.
            let competing = pending.values.filter {
                request.competes(with: $0)
                    && ($0.peer == request.peer || $0.server != request.server)
            }
            let byteCount = competing.reduce(0) { $0 + $1.byteCount }
            return waited >= .seconds(Double(byteCount) / PeerLatencies.bytesPerSecond)
        }
    }

    /// How long a peer is avoided after a request to it failed or lost against its hedge.
    private static let penalty = Duration.seconds(3)

    /// Holders are not slow while they deliver at this rate together.
    private static let bytesPerSecond = 12e6

    /// Shared by all reads.
    private let state = Mutex(State())

    /// The age at which a short request to an idle holder is overdue.
    var hedgeDelay: Duration { state.withLock { $0.hedgeDelay } }

    func slowPeers(at now: ContinuousClock.Instant = .now) -> Set<PeerID> {
        state.withLock { state in
            state.slowUntil = state.slowUntil.filter { $0.value > now }
            let overdue = state.pending.values.filter { state.isOverdue($0, at: now) }.map(\.peer)
            return Set(overdue).union(state.slowUntil.keys)
        }
    }

    func measure<Value>(
        _ peer: PeerID, on server: PeerID, byteCount: Int, _ perform: () async throws -> Value
    ) async throws -> Value {
        let number = begin(peer, on: server, byteCount: byteCount, at: .now)
        do {
            let value = try await perform()
            complete(number, at: .now)
            return value
        } catch {
            fail(number, isCancelled: Task.isCancelled, at: .now)
            throw error
        }
    }

    /// - Returns: The number of the request.
    func begin(_ peer: PeerID, on server: PeerID, byteCount: Int, at now: ContinuousClock.Instant)
        -> Int
    {
        state.withLock { state in
            state.nextRequest += 1
            state.pending[state.nextRequest] = Request(
                peer: peer, server: server, byteCount: byteCount, start: now, progress: now)
            return state.nextRequest
        }
    }

    func complete(_ number: Int, at now: ContinuousClock.Instant) {
        state.withLock { state in
            guard let done = state.pending.removeValue(forKey: number) else { return }
            state.average += (now - done.start - state.average) / 8
            for index in state.pending.values.indices
            where state.pending.values[index].competes(with: done) {
                state.pending.values[index].progress = now
            }
        }
    }

    private func fail(_ number: Int, isCancelled: Bool, at now: ContinuousClock.Instant) {
        state.withLock { state in
            guard let request = state.pending[number] else { return }
            if !isCancelled || state.isOverdue(request, at: now) {
                state.slowUntil[request.peer] = now + Self.penalty
            }
            state.pending[number] = nil
        }
    }
}
