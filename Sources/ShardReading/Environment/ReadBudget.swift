import AsyncSupport
import Multiformats
import PosixIO
import Synchronization

/// Bounds the bytes that all readers together have fetched and not yet sent.
///
/// Downloads divide the memory up to `readAheadLimit` equally. Beyond it, a reader gets only the
/// bytes that it needs now, and waits its turn. The last third of the memory is revocable, so
/// stalled clients cannot hold all of it.
///
/// A client is known to be stalled only after it has had its turn. The oldest and the newest waiter
/// are therefore served alternately, so that a reader need not wait for a whole crowd of them.
final class ReadBudget: Sendable {
    /// Memory that returns to the budget with the last reference.
    final class Reservation: Sendable {
        let byteCount: Int
        /// Whether the holder must release it if its client stalls while other readers wait.
        let isRevocable: Bool
        let budget: ReadBudget
        private let grantedAt = ContinuousClock.now

        fileprivate init(_ byteCount: Int, isRevocable: Bool = false, of budget: ReadBudget) {
            self.byteCount = byteCount
            self.isRevocable = isRevocable
            self.budget = budget
        }

        deinit { budget.release(byteCount) }

        /// Whether its holder may use it for the next batch instead of waiting again.
        func isReusable(for byteCount: Int, at now: ContinuousClock.Instant = .now) -> Bool {
            isRevocable && byteCount <= self.byteCount && now < grantedAt + ReadBudget.turn
        }
    }

    /// Counts one download until the last reference is gone.
    final class Share: Sendable {
        private let budget: ReadBudget

        fileprivate init(of budget: ReadBudget) { self.budget = budget }

        deinit { budget.state.withLock { $0.downloadCount -= 1 } }
    }

    private typealias Grant = OneShot<Reservation, CancellationError>

    private struct State {
        var usedByteCount = 0
        var downloadCount = 0
        var refusalCount = 0
        var waiting: [(byteCount: Int, grant: Grant)] = []
        var servesNewest = false
    }

    /// Smaller reads cost no more than their connection, and never wait behind stalled downloads.
    private static let exemptByteCount = 64 << 10
    /// How long a reader that makes progress keeps revocable memory.
    static let turn = Duration.seconds(2)
    /// 80 ms at 25 Gbit/s.
    private static let largestWindowByteCount = 256 << 20

    private let limit: Int
    private let readAheadLimit: Int
    /// A lock, because reservations are released synchronously.
    private let state = Mutex(State())

    init(limit: Int, readAheadLimit: Int = 0) {
        self.limit = limit
        self.readAheadLimit = readAheadLimit
    }

    convenience init(_ memory: MemoryBudget) {
        let limit = memory.scaled(144 << 20)
        self.init(limit: limit, readAheadLimit: limit / 2)
    }

    private var irrevocableLimit: Int { limit / 3 * 2 }

    /// The most that one download reads ahead. It leaves memory for the next one to start with.
    var windowLimit: Int { min(readAheadLimit / 3 * 2, Self.largestWindowByteCount) }
    /// A local disk responds sooner than a peer, and each further buffer costs page faults and cache
    /// misses. Two groups of 1 MiB blocks must still fit, to fill the SHA-256 lanes.
    var standaloneWindowLimit: Int {
        min(windowLimit, max(windowLimit / 3, 2 * BatchSHA256.laneCount << 20))
    }
    var downloadCount: Int { state.withLock { $0.downloadCount } }
    /// The read-ahead that each download is entitled to.
    var shareByteCount: Int { readAheadLimit / max(1, downloadCount) }
    /// How often `reserveAhead` has failed.
    var refusalCount: Int { state.withLock { $0.refusalCount } }

    var usedByteCount: Int { state.withLock { $0.usedByteCount } }
    var grantsRevocableMemory: Bool { usedByteCount > irrevocableLimit }
    var waiterCount: Int { state.withLock { $0.waiting.count } }
    var hasWaiters: Bool { state.withLock { $0.waiting.contains { !$0.grant.isDone } } }
    var isUnderPressure: Bool { usedByteCount > readAheadLimit }

    func addDownload() -> Share {
        state.withLock { $0.downloadCount += 1 }
        return Share(of: self)
    }

    func reserveAhead(_ byteCount: Int) -> Reservation? {
        let isGranted = state.withLock { state in
            guard state.usedByteCount + byteCount <= readAheadLimit else {
                state.refusalCount += 1
                return false
            }
            state.usedByteCount += byteCount
            return true
        }
        return isGranted ? Reservation(byteCount, of: self) : nil
    }

    /// Waits for memory. To avoid deadlock, the caller may hold only read-ahead meanwhile.
    func reserve(_ byteCount: Int) async throws -> Reservation {
        guard byteCount > Self.exemptByteCount else { return Reservation(0, of: self) }
        let grant = Grant()
        state.withLock { $0.waiting.append((min(byteCount, limit - readAheadLimit), grant)) }
        release(0)
        return try await grant.value(ifCancelled: CancellationError())
    }

    private func release(_ byteCount: Int) {
        let granted = state.withLock { state in
            state.usedByteCount -= byteCount
            var granted: [(byteCount: Int, isRevocable: Bool, grant: Grant)] = []
            while !state.waiting.isEmpty {
                let index = state.servesNewest ? state.waiting.count - 1 : 0
                let next = state.waiting[index]
                if !next.grant.isDone {
                    guard state.usedByteCount + next.byteCount <= limit else { break }
                    state.usedByteCount += next.byteCount
                    let isRevocable = state.usedByteCount > irrevocableLimit
                    granted.append((next.byteCount, isRevocable, next.grant))
                    state.servesNewest.toggle()
                }
                state.waiting.remove(at: index)
            }
            return granted
        }
        for (byteCount, isRevocable, grant) in granted {
            grant.resolve(.success(Reservation(byteCount, isRevocable: isRevocable, of: self)))
        }
    }
}
